/*
 * Formatting of OpenMetrics 1.0 text.
 */
#ifndef TOPICFS_BASE_METRICS_H
#define TOPICFS_BASE_METRICS_H

#include "lib/base/buf.h"

struct metrics_family {
	const char *name, *type, *unit, *help;
};

/* Writes the TYPE, UNIT and HELP lines of a metric family. Pass "" if it has no unit. */
void metrics_family(struct buf *out, const char *name, const char *type, const char *unit,
		    const char *help);
/* Writes a complete family that has a single sample. */
void metrics_number(struct buf *out, const char *name, const char *type, const char *unit,
		    const char *help, uint64_t value);

#endif
