/*
 * Formatting of OpenMetrics 1.0 text.
 */
#ifndef TOPICFS_BASE_METRICS_H
#define TOPICFS_BASE_METRICS_H

#include "base/buf.h"

/* The lines that begin a family of metrics; unit "" where it has none. */
void metrics_family(struct buf *out, const char *name, const char *type, const char *unit,
		    const char *help);
/* A whole family of one number. */
void metrics_number(struct buf *out, const char *name, const char *type, const char *unit,
		    const char *help, uint64_t value);

#endif
