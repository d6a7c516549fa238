/*
 * The verdicts of appends and reads.
 *
 * Brokers exchange them as negative errnos, so a verdict has the value of its errno. Both types can
 * also hold the errors that have no special meaning here, such as -ENOMEM or -ENOSPC. A verdict can
 * therefore pass through code that returns errnos, and the front ends choose what a client sees.
 */
#ifndef TOPICFS_REPLICATION_VERDICT_H
#define TOPICFS_REPLICATION_VERDICT_H

#include <errno.h>

/* After any but the first, the call has stored nothing. */
enum append_verdict : int {
	APPEND_ACCEPTED,
	APPEND_SEQUENCE_GAP = -EILSEQ,	  /* an idempotent producer has skipped numbers */
	APPEND_UNKNOWN_PRODUCER = -ESRCH, /* it may repeat the append as ORIGIN_RESUMED */
	APPEND_FENCED = -EIDRM,		  /* the producer has a newer epoch */
	APPEND_CONFLICT = -EEXIST,	  /* the offset is taken, or the key has another record */
	APPEND_PAST_END = -ERANGE,	  /* the log ends before the condition's offset */

	/* The last two are between a leader and a sender. The condition may still come true, so the
	 * writer gets one of the two above only when the leader is known to be current. */
	APPEND_TOO_EARLY = -EDOM,
	APPEND_OVERTAKING = -ERANGE, /* an earlier append of the sender must come first */
};

enum read_verdict : int {
	PART_FOUND,
	PART_MISSED = -EAGAIN,		  /* part_fetch() loads what is missing */
	PART_UNFINISHED = -EINPROGRESS,	  /* a slice of work has ended; call again */
	PART_AT_END = -ENODATA,		  /* the view has nothing more */
	PART_DELETED = -ESTALE,		  /* it is before the view's start, or the topic is gone */
	PART_HOLE = -ENXIO,		  /* no record has this position */
	PART_CORRUPT = -EIO,		  /* part_error() has the message, as for the next one */
	PART_UNREACHABLE = -EHOSTUNREACH, /* no replica or object store responds */
};

#endif
