#include "daemon/offline/standalone.h"

#include "daemon/coordinators/producers/producers.h"
#include "daemon/coordinators/transactions/transactions.h"
#include "daemon/offline/offline.h"
#include "lib/base/sort.h"
#include "raft/metalog/metalog.h"

#include <errno.h>

/* A record of an intent or of a staged transaction. Each gets a tombstone at the end. */
struct entry {
	uint8_t key[TRANSACTIONS_SLOT_KEY_LEN];
	bool is_tombstone;
	int64_t offset;
};

/* Sorts by key, with the newest record first. */
static int compare(const void *a, const void *b)
{
	const struct entry *x = a, *y = b;
	int r = memcmp(x->key, y->key, sizeof(x->key));

	return r ? r : (x->offset < y->offset) - (x->offset > y->offset);
}

static void collect(const struct batch *b, struct buf *entries)
{
	for (uint32_t i = 0; i < b->head.cnt; i++) {
		const struct record *rec = &b->recs[i];
		struct entry e = { .is_tombstone = rec->value_len == RECORD_NULL,
				   .offset = b->head.base_offset + i };

		if (!transactions_is_slot_key(rec->key, rec->key_len))
			continue;
		memcpy(e.key, rec->key, sizeof(e.key));
		buf_put(entries, &e, sizeof(e));
	}
}

static int scan(struct plog *log, struct buf *entries)
{
	for (int64_t offset = log->start_offset, from; offset < log->next_offset;) {
		const struct batch *b;
		int r = plog_batch(log, offset, &b);

		if (r == -ENODATA)
			break;
		if (!r)
			offset = b->head.base_offset + b->head.cnt;
		else if (r == -EIO)
			r = plog_pass_damage(log, offset, &from, &offset, &b);
		if (r)
			return r;
		if (b)
			collect(b, entries);
	}
	return buf_err(entries);
}

static int has_live_entry(struct plog *log, bool *ret)
{
	struct buf entries = { 0 };
	int r = scan(log, &entries);
	struct entry *v = (struct entry *)(void *)entries.data;
	size_t cnt = entries.len / sizeof(*v);
	bool is_found = false;

	buf_sort(&entries, sizeof(*v), compare);
	for (size_t i = 0; i < cnt; i++)
		if (!i || memcmp(v[i - 1].key, v[i].key, sizeof(v->key)) != 0)
			is_found |= !v[i].is_tombstone;
	buf_fini(&entries);
	if (!r)
		*ret = is_found;
	return r;
}

static void on_applied(void *ctx, const struct metadata_result *res, struct completion *token)
{
}

static int find_unfinished(struct offline *o, const struct metadata *md, bool *ret)
{
	const struct metadata_topic *t = metadata_find_topic(md, PRODUCERS_TOPIC);
	struct offline_dir d = { .topic = PRODUCERS_TOPIC, .has_id = true };

	/* A rescued directory has no registration, and has not run standalone since the rescue. */
	if (!t || metadata_is_cluster(md) || !metadata_broker_at(md, 0))
		return 0;
	memcpy(d.topic_id, t->id, 16);
	offline_open_dir(o, &d);
	return d.plog ? has_live_entry(d.plog, ret) : d.err;
}

int standalone_check_growth(struct disk *disk, const char *path, enum log_level level)
{
	char message[1024] = "";
	struct metalog *meta = NULL;
	bool has_unfinished = false;
	struct disk_stat st;
	struct offline o;
	int r;

	if (disk_stat(disk, METALOG_TOPIC "-0/quorum-state", &st) != -ENOENT ||
	    disk_stat(disk, METALOG_TOPIC "-0", &st) == -ENOENT ||
	    disk_stat(disk, PRODUCERS_TOPIC "-0", &st) == -ENOENT)
		return 0;
	r = offline_open(&o, path, message, sizeof(message));
	if (!r)
		r = metalog_open(o.store, on_applied, NULL, &meta, message);
	if (!r)
		r = find_unfinished(&o, metalog_state(meta), &has_unfinished);
	metalog_free(meta);
	if (offline_close(&o) && !r)
		r = -EIO;
	log_set_level(level);
	if (r)
		LOG_AT(LOG_ERROR, path, r, "%s",
		       *message ? message : "cannot read " PRODUCERS_TOPIC);
	else if (has_unfinished)
		LOG_AT(LOG_ERROR, path, 0,
		       "this standalone broker has unfinished transactions, which a cluster cannot "
		       "continue: start it without --listen and --cluster, let the transactions "
		       "end, and stop it a few seconds later");
	return has_unfinished ? -EBUSY : r;
}
