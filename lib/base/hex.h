/* Hexadecimal digits. Unlike strtol(), the reader accepts no sign, prefix or whitespace. */
#ifndef TOPICFS_BASE_HEX_H
#define TOPICFS_BASE_HEX_H

#include <stddef.h>

/* Returns the value of 1 to 7 digits in either case, or -1. It stops at the first other character,
 * so a string may end early. */
static inline int hex_get(const void *text, unsigned cnt)
{
	const unsigned char *p = text;
	int value = 0;

	for (unsigned i = 0; i < cnt; i++) {
		int lower = p[i] | 0x20;

		if (p[i] >= '0' && p[i] <= '9')
			value = value << 4 | (p[i] - '0');
		else if (lower >= 'a' && lower <= 'f')
			value = value << 4 | (lower - 'a' + 10);
		else
			return -1;
	}
	return value;
}

/* Writes two lowercase digits for each byte, and a NUL. */
static inline void hex_put(const unsigned char *bytes, size_t len, char *ret)
{
	for (size_t i = 0; i < len; i++) {
		*ret++ = "0123456789abcdef"[bytes[i] >> 4];
		*ret++ = "0123456789abcdef"[bytes[i] & 15];
	}
	*ret = '\0';
}

#endif
