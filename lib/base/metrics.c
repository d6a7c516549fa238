#include "lib/base/metrics.h"

void metrics_family(struct buf *out, const char *name, const char *type, const char *unit,
		    const char *help)
{
	buf_printf(out, "# TYPE %s %s\n", name, type);
	if (*unit)
		buf_printf(out, "# UNIT %s %s\n", name, unit);
	buf_printf(out, "# HELP %s %s\n", name, help);
}

void metrics_number(struct buf *out, const char *name, const char *type, const char *unit,
		    const char *help, uint64_t value)
{
	metrics_family(out, name, type, unit, help);
	buf_printf(out, "%s%s %llu\n", name, *type == 'c' ? "_total" : "",
		   (unsigned long long)value);
}
