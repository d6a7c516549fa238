#include "fusefs/restart/relay_ids.h"

#include "lib/base/hash.h"
#include "lib/base/log.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>

/* An entry of the ring, at the index `number % RELAY_ID_CNT`. */
struct saved_id {
	uint64_t checksum; /* of the rest, because a kill can interrupt the write */
	uint64_t number, serial;
	int64_t changed_ms;
	uint32_t uid, gid, mode;
	char name[sizeof(((struct be_transaction *)NULL)->name)];
};

#define RING_LEN (RELAY_ID_CNT * sizeof(struct saved_id))

static uint64_t checksum_of(const struct saved_id *s)
{
	const size_t skip = sizeof(s->checksum);

	return hash_xxh3((const char *)s + skip, sizeof(*s) - skip);
}

void relay_ids_put(struct relay *r, uint64_t number, const struct be_transaction *id)
{
	const uint64_t pos = RELAY_IDS_POS + number % RELAY_ID_CNT * sizeof(struct saved_id);
	struct rlimit limit;
	struct saved_id s;

	/* Extending the file beyond the limit would raise SIGXFSZ. */
	if (getrlimit(RLIMIT_FSIZE, &limit) || limit.rlim_cur < RELAY_IDS_POS + RING_LEN)
		return;
	/* The checksum covers the padding. */
	memset(&s, 0, sizeof(s));
	s.number = number;
	s.serial = id->serial;
	s.changed_ms = id->changed_ms;
	s.uid = id->uid;
	s.gid = id->gid;
	s.mode = id->mode;
	memcpy(s.name, id->name, sizeof(s.name));
	s.checksum = checksum_of(&s);
	if (pwrite(r->fd, &s, sizeof(s), (off_t)pos) < 0)
		LOG_AT(LOG_DEBUG, "mount", -errno, "cannot save a transactional ID");
}

int relay_ids_get(struct relay *r, relay_id_fn *fn, void *ctx)
{
	struct saved_id *ring = calloc(RELAY_ID_CNT, sizeof(*ring));
	uint64_t newest = 0;
	int err = 0;

	if (!ring)
		return -ENOMEM;
	if (pread(r->fd, ring, RING_LEN, RELAY_IDS_POS) < 0)
		err = -errno;
	for (struct saved_id *s = ring; s < ring + RELAY_ID_CNT; s++) {
		if (s->number && s->checksum != checksum_of(s))
			s->number = 0;
		newest = MAX(newest, s->number);
	}
	for (uint64_t i = 1; !err && i <= RELAY_ID_CNT; i++) {
		const struct saved_id *s = &ring[(newest + i) % RELAY_ID_CNT];
		struct be_transaction id = { .serial = s->serial,
					     .changed_ms = s->changed_ms,
					     .uid = s->uid,
					     .gid = s->gid,
					     .mode = s->mode };

		if (!s->number)
			continue;
		memcpy(id.name, s->name, sizeof(id.name));
		err = fn(ctx, s->number, &id);
	}
	free(ring);
	return err;
}
