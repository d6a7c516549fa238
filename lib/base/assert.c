#include "lib/base/assert.h"

#include "lib/base/limits.h"

#include <stdio.h>
#include <stdlib.h>

_Thread_local const struct work_scope *volatile current_work;
/* A simulation links its own value. */
__attribute__((weak)) const unsigned limit_shift = 0;

[[noreturn]] void assert_fail(const char *what, const char *expr, const char *file, int line,
			      const char *func)
{
	fprintf(stderr, "%s:%d: %s: %s failed: %s\n", file, line, func, what, expr);
	abort();
}
