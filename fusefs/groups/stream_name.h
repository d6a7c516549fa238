/*
 * The name of a group's stream:
 *
 *   NAME   = TOPIC [ "@" OPTION { "," OPTION } ] [ "." FORMAT ]
 *   OPTION = until=end | wait=DURATION | commit=MODE | take=N | lease=DURATION | peek |
 *            records=N
 *
 * A topic's name has no "@". An open file keeps only its name across restarts and forwarding, so
 * each process parses the options again.
 */
#ifndef TOPICFS_FUSEFS_STREAM_NAME_H
#define TOPICFS_FUSEFS_STREAM_NAME_H

#include "shared/backend/backend.h"
#include "shared/backend/view.h"

#define STREAM_NAME_WHY_LEN 256U
#define STREAM_TAKE_MAX 65536U
#define STREAM_RECORDS_MAX 4096U

struct stream_options {
	bool until_end, has_wait;
	enum be_commit_mode commit;
	bool peeks;	  /* implies until_end */
	uint16_t records; /* of one read of a queue; 0: the default */
	uint32_t take;	  /* 0: it is a stream */
	int64_t wait_ms;
	int64_t lease_ms; /* 0: the default */
};

/* Whether a read can return 0. */
static inline bool stream_can_end(const struct stream_options *o)
{
	return o->until_end || o->has_wait || o->take;
}

/* Parses a name that has an "@", but does not check its topic. Returns 0, or -EINVAL with why. */
MUST_CHECK int stream_name_parse(const char *name, struct stream_options *ret,
				 enum view_format *ret_format, char why[STREAM_NAME_WHY_LEN]);

#endif
