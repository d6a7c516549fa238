#include "store/replica/dropped.h"

#include "lib/base/log.h"
#include "store/replica/copy.h"
#include "store/store_impl.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

/* The broker serves other requests between two slices. */
#define SLICE_BYTES (4U * MIB)
/* "dropped/TIME.PARTITION.TOPIC_ID", and how much of a topic's name fits after it. */
#define PARENT_MAX 80
#define STEM_MAX 170

struct dropped {
	struct plog log; /* first, because part.dropped is freed through it */
	char parent[PARENT_MAX], dir[TOPIC_DIR_MAX];
	int64_t offset; /* of the truncation */
	int32_t leader_epoch;
	bool is_done;
};

void dropped_enable(struct store *s)
{
	s->keeps_dropped = true;
}

bool dropped_exists(const struct store *s)
{
	return s->has_dropped;
}

/* ---- Copying ---- */

static int make_dir(struct disk *disk, const char *parent, const char *dir)
{
	int r = disk_mkdir(disk, dir);

	return r && r != -EEXIST ? r : disk_sync_dir(disk, parent);
}

static struct dropped *dropped_new(struct store *s, const struct plog *p, int64_t offset)
{
	struct dropped *d = calloc(1, sizeof(*d));
	int topic_len = (int)(strrchr(p->dir, '-') - p->dir);
	char id[33];

	if (!d)
		return NULL;
	d->offset = offset;
	d->leader_epoch = p->leader_epoch;
	store_hex(p->topic_id, id);
	snprintf(d->parent, sizeof(d->parent), DROPPED_DIR "/%lld.%u.%s", (long long)s->now_ms,
		 p->partition, id);
	snprintf(d->dir, sizeof(d->dir), "%s/%.*s-%u", d->parent, MIN(topic_len, STEM_MAX), p->dir,
		 p->partition);
	plog_init(&d->log, s->disk, NULL, d->dir, p->topic_id, p->partition, &p->config);
	return d;
}

/* The new log starts where the truncated one will end. */
static int open_log(struct store *s, struct plog *p, struct dropped *d)
{
	struct plog_open_report report = { 0 };
	struct plog_point at = { 0 };
	int r = store_check_room(s, SLICE_BYTES) ?: plog_find_end(p, d->offset, &at);

	if (r)
		return r;
	at = (struct plog_point){ .segment_base = -1,
				  .next_offset = MAX(at.next_offset, p->start_offset),
				  .end_pos = MAX(at.end_pos, p->start_pos),
				  .max_ts_ms = -1 };
	s->has_dropped = true;
	r = make_dir(s->disk, ".", DROPPED_DIR) ?: make_dir(s->disk, DROPPED_DIR, d->parent);
	r = r ?: make_dir(s->disk, d->parent, d->dir);
	return r ?: plog_open(&d->log, at.next_offset, at.end_pos, &at, false, NULL, 0, &report);
}

static int copy_slice(struct store *s, struct plog *p, struct plog *to)
{
	struct buf batches = { 0 };
	int64_t next;
	int r = plog_export(p, to->next_offset, SLICE_BYTES, &batches, &next);

	r = r ?: store_check_room(s, batches.len);
	r = r ?: plog_import(to, s->now_ms, batches.data, batches.len, true);
	buf_fini(&batches);
	return r ?: store_plog_settle(s->disk, to);
}

static void report(struct store *s, const struct plog *p, int err, const char *text)
{
	char sentence[384];

	LOG_AT(LOG_WARN, p->dir, err, "%s", text);
	snprintf(sentence, sizeof(sentence), "%.60s: %.250s", p->dir, text);
	store_post(s, STORE_DAMAGED, NULL, DROPPED_DIR, err, strdup(sentence));
}

bool dropped_keep(struct store *s, struct plog *p, int64_t offset)
{
	struct part *part = store_part_of(p);
	struct dropped *d = (struct dropped *)part->dropped;
	char text[PARENT_MAX + 144];
	int64_t missing = MAX(offset, p->start_offset);
	int r = 0;

	if (!s->keeps_dropped || missing >= p->next_offset)
		return true;
	STORE_MAY_BLOCK(s);
	if (!d || d->offset != missing || d->leader_epoch != p->leader_epoch) {
		plog_fini(part->dropped);
		free(d);
		d = dropped_new(s, p, missing);
		part->dropped = d ? &d->log : NULL;
		r = d ? open_log(s, p, d) : -ENOMEM;
		snprintf(text, sizeof(text),
			 "the new leader lacks offsets %lld to %lld; they are kept for "
			 "trash.retention.ms in %s",
			 (long long)missing, (long long)p->next_offset - 1, d ? d->parent : "");
		if (!r)
			report(s, p, -ESTALE, text);
	}
	if (!r && !d->is_done) {
		missing = MAX(missing, d->log.next_offset);
		r = copy_slice(s, p, &d->log);
	}
	if (r) {
		snprintf(text, sizeof(text),
			 "offsets %lld to %lld cannot be kept, and the new leader lacks them",
			 (long long)missing, (long long)p->next_offset - 1);
		report(s, p, r, text);
	}
	if (d && !d->is_done && (r || d->log.next_offset >= p->next_offset)) {
		plog_fini(&d->log);
		d->is_done = true;
	}
	return !d || d->is_done;
}

/* ---- Removing ---- */

static int collect_name(void *names, const char *name)
{
	buf_put(names, name, strlen(name) + 1);
	return buf_err(names);
}

static bool parse_name(const char *name, int64_t *ret_ms, uint8_t ret_id[16])
{
	const char *id = strrchr(name, '.');

	if (!id || strlen(name) >= PARENT_MAX - sizeof(DROPPED_DIR) ||
	    strspn(++id, "0123456789abcdef") != 32 || id[32])
		return false;
	for (size_t i = 0; i < 16; i++)
		ret_id[i] = (uint8_t)strtoul((char[]){ id[2 * i], id[2 * i + 1], 0 }, NULL, 16);
	*ret_ms = strtoll(name, NULL, 10);
	return true;
}

/* The log gets the name of a deleted partition, whose files a helper thread removes. */
static int remove_dir(struct store *s, const char *parent)
{
	char from[PARENT_MAX + NAME_MAX + 1], to[PARENT_MAX + 32];
	struct buf names = { 0 };
	int r = disk_list(s->disk, parent, collect_name, &names);

	if (!r && names.len) {
		snprintf(from, sizeof(from), "%.79s/%.255s", parent, (const char *)names.data);
		snprintf(to, sizeof(to), "%.79s-0.00000000-0.gone", parent + sizeof(DROPPED_DIR));
		r = disk_rename(s->disk, from, to);
		s->deletion.has_renamed |= !r;
	}
	buf_fini(&names);
	return r ?: disk_rmdir(s->disk, parent);
}

void dropped_sweep(struct store *s, dropped_fn *is_due, void *ctx)
{
	struct buf names = { 0 };
	int r = disk_list(s->disk, DROPPED_DIR, collect_name, &names);

	s->has_dropped = r && r != -ENOENT && r != -ENOTDIR;
	for (size_t at = 0; !r && at < names.len; at += strlen((char *)names.data + at) + 1) {
		const char *name = (const char *)names.data + at;
		char parent[PARENT_MAX];
		uint8_t id[16];
		int64_t ms;
		int err;

		if (!parse_name(name, &ms, id))
			continue;
		snprintf(parent, sizeof(parent), DROPPED_DIR "/%.71s", name);
		if (!is_due(ctx, parent, id, ms)) {
			s->has_dropped = true;
			continue;
		}
		err = remove_dir(s, parent);
		if (err)
			LOG_AT(LOG_WARN, parent, err,
			       "cannot be removed; retrying at the next startup");
	}
	buf_fini(&names);
}
