/*
 * Remote read requests and responses. A broker without a current replica sends a request that
 * represents one call of part.h. A broker with a replica makes that call (part_remote_serve.c).
 */
#ifndef TOPICFS_REPLICATION_PART_REMOTE_SERVE_H
#define TOPICFS_REPLICATION_PART_REMOTE_SERVE_H

#include "replication/keys/part_keys.h"

/* Maximum size of a response, unless a single batch is larger. */
#define QUERY_BYTES_MAX (1U * MIB)

enum query_kind {
	QUERY_VIEW,	      /* start, end: responds when the view differs, or after a timeout */
	QUERY_POS_OF,	      /* offset */
	QUERY_OFFSET_AT,      /* position */
	QUERY_OFFSET_OF_TIME, /* time */
	QUERY_FIND_TIME,      /* from_ms, to_ms, inside, off, stop */
	QUERY_BACK,	      /* offset, n, whether skips count */
	QUERY_SEEK_DATA,      /* position */
	QUERY_CUT,	      /* from, from_off, to */
	QUERY_PASS_DAMAGE,    /* offset */
	QUERY_BYTES,	      /* position, length: returns these bytes of the partition file */
	QUERY_BATCHES,	      /* offset: returns an export (store/replica/copy.h) */
	/* The rest require key.index. */
	QUERY_KEY_RECORDS,    /* offset: returns the key's records up to the offset in the result */
	QUERY_KEY_LAST,	      /* returns the key's newest record */
	QUERY_KEY_BACK,	      /* offset, n */
	QUERY_KEY_HASHES,     /* offset: returns the hashes of all keys, likewise up to an offset */
	QUERY_PREFIX_RECORDS, /* like QUERY_KEY_RECORDS, for all keys with a prefix */
	QUERY_KEY_PREFIXES,   /* offset, n: like QUERY_KEY_HASHES, with up to n bytes of each key */
	/* end, length of the prefix, enum query_list_flags, n: returns up to n items. The key is
	 * the prefix, or with QUERY_LIST_AFTER a name that starts with it. The results are whether
	 * no item follows, the position of the last item, and the number of items. */
	QUERY_KEY_LIST,
	QUERY_KIND_CNT,
};

enum query_list_flags { QUERY_LIST_AFTER = 1, QUERY_LIST_RECORDS = 2 };

static inline bool query_is_by_key(enum query_kind what)
{
	return what >= QUERY_KEY_RECORDS;
}

/* Whether the response has the matching records of a range of offsets. */
static inline bool query_has_records(enum query_kind what)
{
	return what == QUERY_KEY_RECORDS || what == QUERY_PREFIX_RECORDS;
}

struct query {
	uint64_t id; /* echoed in the response */
	int64_t end; /* the requester's view end; a replica behind it must not serve the request */
	enum query_kind what;
	int64_t v[5];
	bool is_denied; /* not sent; the receiver has found that the requester may not read */
	struct record_key key; /* borrowed; empty unless query_is_by_key() */
};

/* Copies the key to `room`, so that the request can be kept. */
static inline void query_keep_key(struct query *l, uint8_t *room)
{
	if (l->key.len)
		memcpy(room, l->key.data, l->key.len);
	l->key.data = room;
}

struct query_answer {
	uint64_t id;
	/* The call's return value. -EAGAIN: try another replica. -EBUSY: the replica is waiting for
	 * the bucket or for its key index, and another response follows. */
	int32_t err;
	int64_t v[3]; /* the call's results */
	struct part_view view;
	struct part_size size;
	char sentence[256]; /* the error message for -EIO and -EHOSTUNREACH */
};

#endif
