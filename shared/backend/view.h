/*
 * The names below a topic that select what of it is seen, where that starts, and in which format:
 *
 *   NAME     = PARTITION [ "@" POSITION [ ".." [ POSITION ] ] { "," OPTION } ] [ "." FORMAT ]
 *   OPTION   = wait=DURATION, but not in a range | topic_instance=16 hexadecimal digits
 *   PARTITION= a number, or "all"
 *   POSITION = earliest | latest | OFFSET | -N | RFC 3339 time | tMILLISECONDS since 1970, unless
 *              their size tells that they are seconds or the like | -DURATION, an age
 *   FORMAT   = lines (the default) | json | jsonl | msg | batch
 *
 *   0  0.lines           the plain file: seekable, growing
 *   0@1234  all@latest   a stream: starts there and waits at the end
 *   0@100..200  0@-10..  a range: both ends are fixed at open, the second is exclusive
 *   all  all.json  0.msg a range of everything
 *
 * The grammar has one reading: no position ends in a format's name or holds two dots in a row, so
 * the format is cut off first ("0@2026-02-02T10:00:00.5Z.json"), then the two ends are told apart.
 * Numbers are decimal, without sign, spaces or leading zeros, so that a thing has one name. `all`
 * has no offsets: neither "all@5" nor "all@-5..5" resolves.
 *
 * Parsing does not check whether the partition exists. view_position.c finds a position in one.
 */
#ifndef TOPICFS_FUSEFS_VIEW_H
#define TOPICFS_FUSEFS_VIEW_H

#include "lib/base/assert.h"

#include <stddef.h>
#include <stdint.h>

struct be_partition;
struct read_ctx;

enum position_kind {
	POSITION_NONE,	   /* left out */
	POSITION_EARLIEST, /* the first retained record */
	POSITION_LATEST,   /* behind the last record */
	POSITION_OFFSET,   /* value: the offset, 0 or more */
	POSITION_LAST_N,   /* value: how many of the last records, 0 or more */
	POSITION_TIME_MS,  /* value: since the epoch, negative before it; the first record of that
			    * time or later */
	POSITION_AGE_MS,   /* value: the age; position_fix() must turn it into a time */
};

struct position {
	enum position_kind kind;
	int64_t value; /* 0 where the kind has none */
};

/* Whether the position is counted from the end of the partition. */
static inline bool position_needs_end(const struct position *p)
{
	return p->kind == POSITION_LATEST || p->kind == POSITION_LAST_N;
}

/* The last two are keys/KEY/all and keys/KEY/value. */
enum view_what { VIEW_PARTITION, VIEW_ALL, VIEW_KEY, VIEW_VALUE };
/* The relay stores these values, so they must not change. */
enum view_format { VIEW_LINES, VIEW_JSON, VIEW_MSG, VIEW_BATCH, VIEW_JSONL };

static inline bool view_is_json(enum view_format format)
{
	return format == VIEW_JSON || format == VIEW_JSONL;
}

struct view {
	enum view_what what;
	union {
		uint32_t partition; /* below PARTITION_CNT_MAX; 0 with VIEW_ALL */
		uint32_t key_tag;   /* of a key's file (keys/key_dir.h) */
	};
	enum view_format format;
	bool is_plain;	      /* "N" or "N.lines": the seekable, growing file */
	bool has_at;	      /* an "@" was given */
	bool is_range;	      /* ends in EOF: ".." was given, or no "@" and not plain */
	struct position from; /* EARLIEST where no "@" was given */
	struct position to;   /* exclusive; NONE (the end of the log) where left out */
};

/* For the sentence that refuses another one. */
#define POSITION_FORM                                                                              \
	"earliest, latest, an offset, -N, an age (-5m), a time with its zone "                     \
	"(2026-02-02T10:30:00Z or "                                                                \
	"2026-02-02T10:30:00+01:00), or t and milliseconds since 1970 (t1770028200000)"

/*
 * Parses a name below a topic. 0; -EINVAL where only what stands behind the "@" is wrong; -ENOENT
 * where it is no such name, which includes numbers that do not fit and partitions that can never
 * exist.
 */
MUST_CHECK int view_parse(const char *name, struct view *ret_view);
/* The same below keys/KEY/: `all`, which has offsets here, or `value` with a format but `batch`. */
MUST_CHECK int view_parse_key(const char *name, struct view *ret_view);

/* The wait= of a valid name, or -1. It is not in struct view, because the relay stores that. */
int64_t view_wait_ms(const char *name);
/* Gets the topic_instance= of a name. Returns false if it has none. */
bool view_topic_instance(const char *name, uint64_t *ret);

/* Cuts ".FORMAT" off the end of a name of *len characters; one without it is lines. */
enum view_format view_cut_format(const char *name, size_t *len);
/* The length of a name without the suffix of the given format, if it has that suffix. */
size_t view_stem_len(const char *name, enum view_format format);

/*
 * Parses exactly len characters as a POSITION; never gives POSITION_NONE. allow_offset says whether
 * a bare offset has a meaning (not for `all`, nor for a topic as a whole). 0 or -EINVAL.
 */
MUST_CHECK int position_parse(const char *text, size_t len, bool allow_offset,
			      struct position *ret_position);
/* Offsets of a position in one partition, as they stand now. */
MUST_CHECK int consume_position(struct read_ctx *rc, struct be_partition *part,
				const struct position *pos, int64_t *ret_offset);
/* Turns an age into a time, and leaves any other position unchanged. */
void position_fix(struct position *p, int64_t now_ms);

#endif
