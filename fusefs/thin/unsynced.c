/*
 * The processes whose close() of a file must wait for a sync. A broker knows them only for the life
 * of a connection (fusefs/write/close_sync.h). When that ends, their records become *unconfirmed*.
 *
 * A process flushes each of its files before it ends, so only live processes are listed. If memory
 * runs out, the records of every process count as unconfirmed after a loss.
 */
#include "fusefs/thin/thin_impl.h"

struct writer {
	uint64_t owner;
	bool is_unconfirmed;
};

static struct writer *writers(const struct tm_file *f)
{
	return (struct writer *)(void *)f->unsynced.data;
}

static size_t writer_cnt(const struct tm_file *f)
{
	return f->unsynced.len / sizeof(struct writer);
}

static struct writer *find(const struct tm_file *f, uint64_t owner)
{
	for (size_t i = 0; i < writer_cnt(f); i++)
		if (writers(f)[i].owner == owner)
			return &writers(f)[i];
	return NULL;
}

static void drop(struct tm_file *f, struct writer *w)
{
	*w = writers(f)[writer_cnt(f) - 1];
	f->unsynced.len -= sizeof(*w);
}

void tm_unsynced_add(struct tm_file *f, uint64_t owner)
{
	const struct writer w = { .owner = owner };

	if (!find(f, owner))
		buf_put(&f->unsynced, &w, sizeof(w));
}

void tm_unsynced_remove(struct tm_file *f, uint64_t owner)
{
	struct writer *w = find(f, owner);

	if (w)
		drop(f, w);
}

void tm_unsynced_on_sync(struct tm_file *f)
{
	for (size_t i = writer_cnt(f); i-- > 0;) {
		/* A producer's size shows whether the broker has the earlier records too. */
		if (!writers(f)[i].is_unconfirmed || f->recovery == THIN_RESEND)
			drop(f, &writers(f)[i]);
	}
}

void tm_unsynced_on_loss(struct tm_file *f)
{
	for (size_t i = 0; i < writer_cnt(f); i++)
		writers(f)[i].is_unconfirmed = true;
}

bool tm_unsynced_is_unconfirmed(const struct tm_file *f, uint64_t owner)
{
	const struct writer *w = find(f, owner);

	return (w && w->is_unconfirmed) || (buf_err(&f->unsynced) && f->was_lost);
}
