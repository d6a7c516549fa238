#include "lib/base/sentence.h"

#include "lib/base/utf8.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

PRINTF_LIKE(2, 0) static void format(char ret_sentence[SENTENCE_MAX], const char *fmt, va_list ap)
{
	uint8_t *c = (uint8_t *)ret_sentence;

	vsnprintf(ret_sentence, SENTENCE_MAX, fmt, ap);
	while (*c) {
		size_t len = utf8_char_len(c, strlen((char *)c));

		/* C2 and a byte below A0 are the control characters beyond ASCII. */
		if (!len || *c < ' ' || *c == 0x7f || (*c == 0xc2 && c[1] < 0xa0))
			*c++ = '?';
		else
			c += len;
	}
}

int sentence_refuse(char ret_sentence[SENTENCE_MAX], const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	format(ret_sentence, fmt, ap);
	va_end(ap);
	return -EINVAL;
}

int sentence_fail(char ret_sentence[SENTENCE_MAX], int err, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	format(ret_sentence, fmt, ap);
	va_end(ap);
	return err;
}
