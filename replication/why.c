/* The message that accompanies an errno. */
#include "replication/part.h"

#include <stdarg.h>
#include <stdio.h>

int why_fail(struct be_why *why, int err, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(why->text, sizeof(why->text), fmt, ap);
	va_end(ap);
	return err;
}
