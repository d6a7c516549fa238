/*
 * Tracks how much of a producer's stream is in the object store, so that a restore can resume it.
 *
 * A checkpoint is *marked*, and becomes the uploaded one once the store has the log up to it. The
 * next one is marked then. A JSON producer's checkpoint needs an offset in each partition that it
 * has written to. The result is a header of the producer's record (producer.h).
 */
#include "daemon/coordinators/producers/producers_impl.h"

#include <stdlib.h>

#define END_UNKNOWN INT64_MAX

/* How far a partition must be uploaded for the marked checkpoint, and for the latest one. */
struct producer_need {
	int64_t marked, latest;
};

static const struct metadata_remote *remote_of(const struct producer *p)
{
	const struct metadata_topic *t =
		metadata_find_topic_id(host_metadata(p->all->host), p->topic->id);

	return t ? t->remote : NULL;
}

static int64_t known_end(struct be_partition *part)
{
	return MAX(part_known_end(part), part_written(part));
}

/* Any partition may have the lines that were written before tracking began. */
static bool begin_tracking(struct producer *p, int64_t latest)
{
	struct producer_backup *b = &p->backup;

	b->needs = calloc(p->s.part_cnt, sizeof(*b->needs));
	b->since = parts_round(p->topic->all);
	for (uint32_t i = 0; b->needs && i < p->s.part_cnt; i++)
		b->needs[i].latest = latest;
	return b->needs;
}

void producers_need(struct producer *p, uint32_t partition)
{
	if (p->backup.needs && partition < p->s.part_cnt)
		p->backup.needs[partition].latest = known_end(p->topic->parts[partition]);
}

/* Returns whether all needs are known. */
static bool resolve_needs(struct producer *p)
{
	struct read_ctx rc = { .since = p->backup.since };
	bool is_known = true;
	struct be_why why;

	for (uint32_t i = 0; i < p->s.part_cnt; i++) {
		if (p->backup.needs[i].latest != END_UNKNOWN)
			continue;
		if (part_open_fresh(&rc, p->topic->parts[i], &why))
			is_known = false;
		else
			producers_need(p, i);
	}
	return is_known;
}

bool producers_track(struct producer *p)
{
	struct producer_backup *b = &p->backup;

	if (!p->is_json || b->is_tracked || !remote_of(p))
		return false;
	b->is_tracked = (b->needs || begin_tracking(p, END_UNKNOWN)) && resolve_needs(p);
	return b->is_tracked;
}

static bool is_mark_uploaded(const struct producer *p, const struct metadata_remote *remote)
{
	if (!p->is_json)
		return p->backup.marked.end <= remote[p->be.part->number].extent.end;
	for (uint32_t i = 0; i < p->s.part_cnt; i++)
		if (p->backup.needs[i].marked > remote[i].extent.end)
			return false;
	return true;
}

static void advance(struct producer *p, const struct metadata_remote *remote)
{
	struct producer_backup *b = &p->backup;

	/* The position of a producer that skips a line is not at the start of one. */
	if (!is_mark_uploaded(p, remote) || producers_is_skipping(p))
		return;
	b->uploaded = b->marked;
	b->marked = p->s.at;
	for (uint32_t i = 0; p->is_json && i < p->s.part_cnt; i++)
		b->needs[i].marked = b->needs[i].latest;
}

void producers_put_uploaded(struct producer *p, struct buf *out)
{
	const struct metadata_remote *remote = remote_of(p);
	struct producer_backup *b = &p->backup;
	struct buf value = { 0 };

	if (remote && p->is_json && !b->needs && !p->s.at.pos)
		b->is_tracked = begin_tracking(p, 0);
	if (!remote || (p->is_json && !b->is_tracked))
		return;
	ERGO(p->is_json, b->needs);
	if (!p->s.at.pos)
		b->uploaded = b->marked = p->s.at;
	/* The second call covers a latest checkpoint that is already uploaded. */
	advance(p, remote);
	advance(p, remote);
	buf_put_le64(&value, b->uploaded.pos);
	buf_put_le64(&value, (uint64_t)b->uploaded.end);
	for (uint32_t i = 0; p->is_json && i < p->s.part_cnt; i++) {
		if (b->needs[i].latest <= remote[i].extent.end)
			continue;
		buf_put_le32(&value, i);
		buf_put_le64(&value, (uint64_t)b->needs[i].latest);
	}
	if (!buf_err(&value))
		record_header_put(out, PRODUCER_UPLOADED_HEADER, strlen(PRODUCER_UPLOADED_HEADER),
				  value.data, (uint32_t)value.len);
	buf_fini(&value);
}

void producers_get_uploaded(struct producer *p, const struct producer_headers *h)
{
	struct producer_backup *b = &p->backup;
	struct cursor needs = h->needs;
	uint32_t partition;
	int64_t end;

	free(b->needs);
	*b = (struct producer_backup){ .uploaded = h->uploaded, .marked = h->uploaded };
	b->is_tracked = p->is_json && h->has_uploaded && begin_tracking(p, 0);
	while (b->is_tracked && producer_next_need(&needs, &partition, &end))
		if (partition < p->s.part_cnt)
			b->needs[partition].latest = end;
}
