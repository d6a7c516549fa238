/* Durations as people write them: 500ms, 10m, 1.5h, 1h30m. The units are ms, s, m, h, d and w. */
#ifndef TOPICFS_BASE_DURATION_H
#define TOPICFS_BASE_DURATION_H

#include "lib/base/assert.h"

#include <stddef.h>
#include <stdint.h>

#define DURATION_FORM "a number with the unit ms, s, m, h, d or w, such as 10m or 1h30m"
/* About a hundred years, so that adding a duration to a time cannot overflow. */
#define DURATION_MAX_MS (36500LL * 86400000)

/* Rounds up to a millisecond. Fails with -EINVAL, or with -ERANGE above DURATION_MAX_MS. */
MUST_CHECK int duration_parse(const char *text, int64_t *ret_ms);
/* The same for text of len bytes. An integer without a unit counts in unit_ms, unless that is 0. */
MUST_CHECK int duration_parse_in(const char *text, size_t len, int64_t unit_ms, int64_t *ret_ms);

#endif
