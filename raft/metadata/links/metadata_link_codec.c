/* Encodes the link command, and the links and mirrors of a snapshot. See
 * docs/internals/disk-format.md. */
#include "lib/base/fund.h"
#include "lib/base/name.h"
#include "raft/metadata/metadata_state.h"

#include <errno.h>

#define ERRNO_MAX 4095

/* Reads a text that can be a C string of at most `max` bytes. */
static struct word get_text(struct cursor *c, size_t max)
{
	struct word w = cur_get_word(c, cur_get_le32(c));

	if (w.len <= max && !memchr(w.text, 0, w.len))
		return w;
	c->err = -EBADMSG;
	return word_of("");
}

static uint8_t get_below(struct cursor *c, unsigned limit)
{
	uint8_t value = cur_get_u8(c);

	if (value < limit)
		return value;
	c->err = -EBADMSG;
	return 0;
}

static int32_t get_errno(struct cursor *c)
{
	int32_t err = (int32_t)cur_get_le32(c);

	if (err > 0 || err < -ERRNO_MAX)
		c->err = -EBADMSG;
	return err;
}

/* ---- Commands ---- */

void link_change_encode(const struct link_change *change, struct buf *out)
{
	buf_put_u8(out, (uint8_t)change->action);
	buf_put_u8(out, change->kind);
	buf_put_le32(out, (uint32_t)change->err);
	buf_put_le64(out, change->serial);
	buf_put_le64(out, change->id);
	buf_put_word32(out, change->text);
	buf_put_word32(out, change->data);
}

int link_change_decode(struct cursor *c, struct link_change *ret)
{
	ret->action = cur_get_u8(c);
	ret->kind = cur_get_u8(c);
	ret->err = get_errno(c);
	ret->serial = cur_get_le64(c);
	ret->id = cur_get_le64(c);
	ret->text = get_text(c, LINK_SETTINGS_MAX);
	ret->data = cur_get_word(c, cur_get_le32(c));
	return c->err ?: ret->action >= LINK_ACTION_CNT ? -EPROTONOSUPPORT : 0;
}

void mirror_mark_put(struct buf *out, const struct mirror_mark *m)
{
	buf_put(out, m->topic_id, 16);
	buf_put_le32(out, m->partition);
	buf_put_u8(out, (uint8_t)m->kind);
	buf_put_le32(out, (uint32_t)m->epoch);
	buf_put_le32(out, (uint32_t)m->source_epoch);
	buf_put_le32(out, (uint32_t)m->last_epoch);
	buf_put_le64(out, (uint64_t)m->end);
	buf_put_le64(out, (uint64_t)m->source_end);
}

bool mirror_mark_next(struct cursor *c, struct mirror_mark *ret)
{
	if (!cur_left(c))
		return false;
	cur_copy(c, 16, ret->topic_id);
	ret->partition = cur_get_le32(c);
	ret->kind = get_below(c, MARK_KIND_CNT);
	ret->epoch = (int32_t)cur_get_le32(c);
	ret->source_epoch = (int32_t)cur_get_le32(c);
	ret->last_epoch = (int32_t)cur_get_le32(c);
	ret->end = (int64_t)cur_get_le64(c);
	ret->source_end = (int64_t)cur_get_le64(c);
	return !c->err;
}

bool metadata_ids_ascend(struct word ids)
{
	for (size_t pos = 16; pos + 16 <= ids.len; pos += 16)
		if (memcmp(ids.text + pos - 16, ids.text + pos, 16) >= 0)
			return false;
	return ids.len % 16 == 0;
}

/* ---- Snapshots ---- */

bool metadata_has_links(const struct metadata *md)
{
	for (uint32_t i = 0; i < md->topics.cnt; i++)
		if (metadata_catalog_topic_at(md, i)->mirror)
			return true;
	return md->link_cnt;
}

static void put_link(struct buf *out, const struct metadata_link *l)
{
	buf_put_word8(out, word_of(l->name));
	buf_put_word8(out, word_of(l->source));
	buf_put_le64(out, l->serial);
	buf_put_le64(out, l->version);
	buf_put_le64(out, (uint64_t)l->created_ms);
	buf_put_le64(out, (uint64_t)l->changed_ms);
	buf_put_le32(out, l->uid);
	buf_put_le32(out, l->gid);
	buf_put_u8(out, (uint8_t)l->state);
	buf_put_word32(out, word_of(l->settings));
	buf_put_le64(out, l->job.id);
	buf_put_u8(out, (uint8_t)l->job.kind);
	buf_put_le32(out, l->job.uid);
	buf_put_le64(out, (uint64_t)l->job.began_ms);
	buf_put_word32(out,
		       (struct word){ (const char *)l->job.topics, (size_t)16 * l->job.topic_cnt });
	buf_put_le32(out, (uint32_t)l->job.err);
	buf_put_word32(out, word_of(l->job.message));
}

static void get_job(struct cursor *c, struct link_job *job)
{
	struct word ids, message;

	job->id = cur_get_le64(c);
	job->kind = get_below(c, JOB_KIND_CNT);
	job->uid = cur_get_le32(c);
	job->began_ms = (int64_t)cur_get_le64(c);
	ids = cur_get_word(c, cur_get_le32(c));
	job->err = get_errno(c);
	message = get_text(c, SENTENCE_MAX - 1);
	if (!metadata_ids_ascend(ids))
		c->err = -EBADMSG;
	job->topic_cnt = (uint32_t)(ids.len / 16);
	job->topics = memcpy(metadata_alloc(ids.len, 1), ids.text, ids.len);
	memcpy(job->message, message.text, message.len);
}

static void get_link(struct cursor *c, struct metadata *md)
{
	struct metadata_link *l = metadata_alloc(1, sizeof(*l));
	struct word settings;

	metadata_get_str(c, TOPIC_NAME_MAX, l->name);
	metadata_get_str(c, LINK_SOURCE_MAX, l->source);
	l->serial = cur_get_le64(c);
	l->version = cur_get_le64(c);
	l->created_ms = (int64_t)cur_get_le64(c);
	l->changed_ms = (int64_t)cur_get_le64(c);
	l->uid = cur_get_le32(c);
	l->gid = cur_get_le32(c);
	l->state = get_below(c, LINK_PAUSED + 1);
	settings = get_text(c, LINK_SETTINGS_MAX);
	l->settings = fund_strndup(settings.text, settings.len);
	get_job(c, &l->job);
	if (topic_name_check(l->name) || !l->serial || l->serial > md->applied_index ||
	    metadata_link_of(md, l->serial) ||
	    (md->link_cnt && strcmp(md->links[md->link_cnt - 1]->name, l->name) >= 0))
		c->err = -EBADMSG;
	md->links[md->link_cnt++] = l;
}

static void put_demotion(struct buf *out, const struct mirror_demotion *d)
{
	buf_put_u8(out, (uint8_t)d->step);
	buf_put_le64(out, (uint64_t)d->sealed_end);
	buf_put_le64(out, (uint64_t)d->copied_end);
	buf_put_le64(out, (uint64_t)d->common_end);
	buf_put_le32(out, (uint32_t)d->sealed_epoch);
	buf_put_le32(out, (uint32_t)d->copied_epoch);
	buf_put_le32(out, (uint32_t)d->anchor_epoch);
}

static void get_demotion(struct cursor *c, struct mirror_demotion *d)
{
	d->step = get_below(c, STEP_DONE + 1);
	d->sealed_end = (int64_t)cur_get_le64(c);
	d->copied_end = (int64_t)cur_get_le64(c);
	d->common_end = (int64_t)cur_get_le64(c);
	d->sealed_epoch = (int32_t)cur_get_le32(c);
	d->copied_epoch = (int32_t)cur_get_le32(c);
	d->anchor_epoch = (int32_t)cur_get_le32(c);
}

static void put_mirror(struct buf *out, const struct metadata_mirror *m, uint32_t partition_cnt)
{
	buf_put_le64(out, m->link);
	buf_put_le64(out, m->version);
	buf_put_word8(out, word_of(m->source));
	buf_put(out, m->source_id, 16);
	buf_put_u8(out, (uint8_t)m->state);
	buf_put_u8(out, m->is_failover | m->is_demoted << 1);
	buf_put_le64(out, (uint64_t)m->synced_ms);
	if (m->is_demoted)
		buf_put(out, m->saved_id, 16);
	for (const struct mirror_partition *p = m->partitions; partition_cnt--; p++) {
		buf_put_le64(out, (uint64_t)p->end);
		buf_put_le64(out, (uint64_t)p->source_end);
		buf_put_le64(out, (uint64_t)p->gap_offset);
		buf_put_le32(out, (uint32_t)p->source_epoch);
		buf_put_le32(out, (uint32_t)p->local_epoch);
		buf_put_u8(out, p->is_released | p->is_diverged << 1);
		if (m->is_demoted)
			put_demotion(out, &p->demotion);
	}
}

static void get_mirror(struct cursor *c, const struct metadata *md, struct metadata_topic *t)
{
	struct metadata_mirror *m = t->mirror = metadata_alloc(1, sizeof(*m));
	uint32_t released_cnt = 0;
	uint8_t flags;

	m->link = cur_get_le64(c);
	m->version = cur_get_le64(c);
	metadata_get_str(c, LINK_SOURCE_MAX, m->source);
	cur_copy(c, 16, m->source_id);
	m->state = get_below(c, MIRROR_STATE_CNT);
	flags = get_below(c, 4);
	m->is_failover = flags & 1;
	m->is_demoted = flags & 2;
	m->synced_ms = (int64_t)cur_get_le64(c);
	if (m->is_demoted)
		cur_copy(c, 16, m->saved_id);
	m->partitions = metadata_alloc(t->partition_cnt, sizeof(*m->partitions));
	for (uint32_t i = 0; i < t->partition_cnt && !c->err; i++) {
		struct mirror_partition *p = &m->partitions[i];

		p->end = (int64_t)cur_get_le64(c);
		p->source_end = (int64_t)cur_get_le64(c);
		p->gap_offset = (int64_t)cur_get_le64(c);
		p->source_epoch = (int32_t)cur_get_le32(c);
		p->local_epoch = (int32_t)cur_get_le32(c);
		flags = get_below(c, 4);
		p->is_released = flags & 1;
		p->is_diverged = flags & 2;
		released_cnt += p->is_released;
		if (m->is_demoted)
			get_demotion(c, &p->demotion);
	}
	if (t->is_internal || (m->state == MIRROR_RELEASED) != (released_cnt == t->partition_cnt) ||
	    (m->state != MIRROR_RELEASING && m->state != MIRROR_RELEASED && released_cnt) ||
	    (m->state >= MIRROR_CLOSING && !m->is_demoted) ||
	    (m->state != MIRROR_RELEASED && !metadata_link_of(md, m->link)))
		c->err = -EBADMSG;
}

void metadata_put_links(struct buf *out, const struct metadata *md)
{
	buf_put_u8(out, (uint8_t)md->link_cnt);
	for (uint32_t i = 0; i < md->link_cnt; i++)
		put_link(out, md->links[i]);
	for (uint32_t i = 0; i < md->topics.cnt; i++) {
		const struct metadata_topic *t = metadata_catalog_topic_at(md, i);

		buf_put_u8(out, t->mirror != NULL);
		if (t->mirror)
			put_mirror(out, t->mirror, t->partition_cnt);
	}
}

int metadata_get_links(struct cursor *c, struct metadata *md)
{
	for (unsigned cnt = get_below(c, LINK_CNT_MAX + 1); cnt && !c->err; cnt--)
		get_link(c, md);
	for (uint32_t i = 0; i < md->topics.cnt && !c->err; i++)
		if (get_below(c, 2))
			get_mirror(c, md, metadata_catalog_topic_at(md, i));
	return c->err || !metadata_has_links(md) ? -EBADMSG : 0;
}
