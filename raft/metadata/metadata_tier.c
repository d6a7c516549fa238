/*
 * The state machine of metadata_tier.h. Its section of a snapshot is:
 *
 *   u8 1 if the groups are spread, u64 generation
 *   for each topic: u8 1 if it has used tiered storage, and then for each partition:
 *       extent, oldest range as in an UPLOAD, u64 reserved generation, i64 borrowed end,
 *       u8 flags (1: it was paused), and with flag 2 the i32 unclean epoch and i64 unclean end,
 *       and with flag 4 the i64 evicted end
 *   u32 count, deleted topics: 16 id, str8 name
 *   u64 number of the last snapshot in the store, u8 count of ancestors, and for each:
 *       16 id, u64 number of its last snapshot at the fork, u8 enum ancestor_objects
 */
#include "lib/base/fund.h"
#include "raft/metadata/metadata_state.h"

#include <errno.h>
#include <stdio.h>

enum { REMOTE_PAUSED = 1, REMOTE_UNCLEAN = 2, REMOTE_TRACKED = 4 };

const struct metadata_tiering *metadata_tiering(const struct metadata *md)
{
	return &md->tiering;
}

bool metadata_tiers_by_default(const struct metadata *md)
{
	return md->overrides.values[OVERRIDE_REMOTE_STORAGE];
}

static bool is_internal(const struct metadata *md, const struct metadata_topic *t)
{
	return t->is_internal || metadata_is_audit_topic(md, t->id);
}

static bool is_enabled(const struct metadata *md, const struct metadata_topic *t)
{
	if (t->own.set[TOPIC_REMOTE_STORAGE])
		return t->own.remote_storage;
	return !is_internal(md, t) && metadata_tiers_by_default(md);
}

enum tier_use metadata_tier_use(const struct metadata *md, const struct metadata_topic *t)
{
	if (is_internal(md, t))
		return TIER_INTERNAL;
	if (t->own.remote_copy_disable)
		return TIER_OPTED_OUT;
	if (t->remote && is_enabled(md, t))
		return TIER_USED;
	return t->own.set[TOPIC_REMOTE_STORAGE] ? TIER_OPTED_OUT : TIER_UNUSED;
}

/* ---- Commands as bytes ---- */

const char *tier_action_name(enum tier_action action)
{
	static const char *const names[] = { "upload", "trim",	 "reserve",  "abandon",
					     "sweep",  "forget", "snapshot", "evict" };

	return names[action];
}

static void put_oldest(struct buf *out, const struct tier_oldest *o)
{
	buf_put_le64(out, (uint64_t)o->end);
	buf_put_le64(out, (uint64_t)o->max_ts_ms);
	buf_put_le64(out, o->bytes);
}

static void get_oldest(struct cursor *c, struct tier_oldest *ret)
{
	ret->end = (int64_t)cur_get_le64(c);
	ret->max_ts_ms = (int64_t)cur_get_le64(c);
	ret->bytes = cur_get_le64(c);
}

void tier_change_encode(const struct metadata_cmd *cmd, struct buf *out)
{
	const struct tier_change *t = &cmd->tier;

	buf_put_u8(out, (uint8_t)t->action);
	buf_put_le32(out, cmd->partition);
	buf_put_le32(out, (uint32_t)t->epoch);
	buf_put_le64(out, t->generation);
	if (t->action == TIER_UPLOAD || t->action == TIER_TRIM)
		tier_extent_encode(&t->next.extent, out);
	if (t->action != TIER_UPLOAD)
		return;
	put_oldest(out, &t->next.oldest);
	tier_ref_encode(&t->previous, out);
	buf_put_le64(out, (uint64_t)t->previous_end);
}

int tier_change_decode(struct cursor *c, struct metadata_cmd *cmd)
{
	struct tier_change *t = &cmd->tier;
	uint8_t action = cur_get_u8(c);

	if (action > TIER_EVICT)
		return -EPROTONOSUPPORT;
	t->action = (enum tier_action)action;
	cmd->partition = cur_get_le32(c);
	t->epoch = (int32_t)cur_get_le32(c);
	t->generation = cur_get_le64(c);
	if (action <= TIER_TRIM && tier_extent_decode(c, &t->next.extent))
		return -EBADMSG;
	if (action != TIER_UPLOAD)
		return 0;
	get_oldest(c, &t->next.oldest);
	if (tier_ref_decode(c, &t->previous))
		return -EBADMSG;
	t->previous_end = (int64_t)cur_get_le64(c);
	return 0;
}

/* ---- Topics ---- */

static bool may_be_evicted(const struct metadata_topic *t)
{
	for (uint32_t i = 0; t->remote && i < t->partition_cnt; i++) {
		const struct metadata_remote *r = &t->remote[i];

		if (tier_extent_has_manifest(&r->extent) &&
		    (!r->tracks_evictions || r->evicted_end > r->extent.start))
			return true;
	}
	return false;
}

int metadata_check_tier_settings(const struct metadata_topic *t, const struct metadata_cmd *cmd,
				 char ret_sentence[SENTENCE_MAX])
{
	for (unsigned i = 0; i < cmd->change_cnt; i++) {
		const struct setting_change *c = &cmd->changes[i];

		if (cmd->kind == METADATA_CREATE_INTERNAL && topic_change_needs_tiering(c))
			return sentence_refuse(ret_sentence,
					       "an internal topic cannot use tiered storage");
		if (t && c->setting == TOPIC_CLEANUP_POLICY && !c->reset &&
		    topic_cleanup_compacts(c->num) &&
		    !topic_cleanup_compacts(t->own.cleanup_policy) && may_be_evicted(t))
			return sentence_refuse(ret_sentence,
					       "the topic cannot be compacted, because some of its "
					       "records may exist only in the object store");
		if (t && c->setting == TOPIC_KEY_INDEX && !c->reset && c->num &&
		    !t->own.key_index && !topic_cleanup_compacts(t->own.cleanup_policy) &&
		    may_be_evicted(t))
			return sentence_refuse(
				ret_sentence, "key.index cannot be turned on, because some of the "
					      "topic's records may exist only in the object store");
	}
	return 0;
}

void metadata_tier_on_config(struct metadata *md, struct metadata_topic *t, uint32_t old_cnt)
{
	if (!t->remote && !is_enabled(md, t))
		return;
	if (!t->remote)
		old_cnt = 0;
	md->tiering.generation = MAX(md->tiering.generation, 1U);
	t->remote = fund_realloc(t->remote, t->partition_cnt, sizeof(*t->remote));
	memset(t->remote + old_cnt, 0, (t->partition_cnt - old_cnt) * sizeof(*t->remote));
	for (uint32_t i = old_cnt; i < t->partition_cnt; i++)
		t->remote[i].tracks_evictions =
			old_cnt ? t->remote[0].tracks_evictions : metadata_tiers_by_default(md);
	for (uint32_t i = 0; metadata_tier_use(md, t) != TIER_USED && i < t->partition_cnt; i++)
		t->remote[i].was_paused = true;
}

void metadata_tier_on_default(struct metadata *md)
{
	/* Users and settings are backed up even if there is no topic. */
	if (metadata_tiers_by_default(md))
		md->tiering.generation = MAX(md->tiering.generation, 1U);
	for (uint32_t i = 0; i < md->topics.cnt; i++) {
		struct metadata_topic *t = metadata_topic(md, md->topics.entries[i]->id);

		metadata_tier_on_config(md, t, t->partition_cnt);
	}
}

static struct metadata_gone *add_deleted(struct metadata_tiering *all)
{
	uint32_t cnt = all->deleted_cnt++;

	/* The capacity is at least the next power of two. */
	if (!(cnt & (cnt - 1)))
		all->deleted = fund_realloc(all->deleted, MAX(2 * cnt, 1U), sizeof(*all->deleted));
	return &all->deleted[cnt];
}

void metadata_tier_on_delete(struct metadata *md, const struct metadata_topic *t)
{
	struct metadata_gone *gone;

	if (!t->remote)
		return;
	gone = add_deleted(&md->tiering);
	memcpy(gone->id, t->id, 16);
	snprintf(gone->name, sizeof(gone->name), "%s", metadata_topic_home(t));
}

/* ---- Checks ---- */

static int reject(char ret_sentence[SENTENCE_MAX], int err, const char *text)
{
	return sentence_fail(ret_sentence, err, "%s", text);
}

static int check_upload(const struct metadata *md, const struct metadata_remote *r,
			const struct tier_change *c, char ret_sentence[SENTENCE_MAX])
{
	const struct tier_extent *e = &r->extent, *next = &c->next.extent;
	const struct tier_stamp *stamp = &next->manifest.name.stamp;

	if (!tier_extent_has_manifest(next) || next->end < c->previous_end ||
	    stamp->generation != c->generation || !c->generation ||
	    memcmp(stamp->incarnation, md->cluster_id, 16) != 0)
		return reject(ret_sentence, -EINVAL, "the upload is malformed");
	if (tier_same_manifest(e, next))
		return 0;
	if (!tier_name_equals(&e->manifest.name, &c->previous.name) || e->end != c->previous_end)
		return reject(ret_sentence, -ESTALE, "the manifest has changed in the meantime");
	if (next->end_pos < e->start_pos)
		return reject(ret_sentence, -EINVAL, "the upload is malformed");
	if (c->generation != md->tiering.generation && c->generation != r->reserved)
		return reject(ret_sentence, -ETIME, "a sweep has begun since the upload did");
	return 0;
}

int metadata_check_tier(const struct metadata *md, const struct metadata_cmd *cmd,
			char ret_sentence[SENTENCE_MAX])
{
	const struct metadata_topic *t = metadata_topic(md, cmd->topic_id);
	const struct tier_change *c = &cmd->tier;
	const struct metadata_remote *r;

	if (!md->tiering.generation)
		return reject(ret_sentence, -EINVAL, "no topic has used tiered storage");
	if (c->action > TIER_RESERVE && c->action != TIER_EVICT)
		return 0;
	if (!t || !t->remote || cmd->partition >= t->partition_cnt)
		return reject(ret_sentence, -ENOENT, "the partition no longer exists");
	r = &t->remote[cmd->partition];
	if (c->action == TIER_EVICT)
		return topic_cleanup_compacts(t->own.cleanup_policy) || t->own.key_index
			       ? reject(ret_sentence, -ECANCELED, "the topic stays on the brokers")
			       : 0;
	if (t->partitions && (t->partitions[cmd->partition].epoch != c->epoch ||
			      !t->partitions[cmd->partition].leader))
		return reject(ret_sentence, -ESTALE, "the partition's leader has changed");
	if (c->action == TIER_UPLOAD)
		return check_upload(md, r, c, ret_sentence);
	if (c->action == TIER_RESERVE && c->generation && c->generation != md->tiering.generation)
		return reject(ret_sentence, -ETIME, "a sweep has begun in the meantime");
	if (c->action == TIER_TRIM && c->next.extent.start < r->extent.end &&
	    c->next.extent.start_pos > r->extent.end_pos)
		return reject(ret_sentence, -EINVAL, "the position is past the uploaded records");
	return 0;
}

/* ---- Changes ---- */

static void upload(struct metadata_remote *r, bool is_paused, const struct tier_change *c)
{
	struct tier_extent next = c->next.extent;

	if (tier_same_manifest(&r->extent, &next))
		return;
	/* The log start may have risen during the upload. */
	next.start = MAX(next.start, r->extent.start);
	next.start_pos = MAX(next.start_pos, r->extent.start_pos);
	if (next.rewrite_cnt != r->extent.rewrite_cnt) {
		r->was_paused = is_paused;
		r->borrowed_end = 0;
	}
	r->extent = next;
	r->oldest = c->next.oldest;
	r->reserved = 0;
}

static void trim(struct metadata_remote *r, const struct tier_extent *to)
{
	struct tier_extent *e = &r->extent;

	if (to->start <= e->start)
		return;
	e->start = to->start;
	e->start_pos = to->start_pos;
	if (e->start < e->end)
		return;
	if (e->start > e->end)
		e->last_epoch = to->last_epoch;
	e->end = e->start;
	e->end_pos = e->start_pos;
	e->bytes = 0;
	e->manifest = (struct tier_ref){ 0 };
	r->oldest = (struct tier_oldest){ 0 };
}

static void forget(struct metadata_tiering *all, const uint8_t id[16])
{
	for (uint32_t i = 0; i < all->deleted_cnt; i++) {
		if (memcmp(all->deleted[i].id, id, 16) != 0)
			continue;
		all->deleted_cnt--;
		memmove(&all->deleted[i], &all->deleted[i + 1],
			(all->deleted_cnt - i) * sizeof(*all->deleted));
		return;
	}
}

void metadata_move_tier(struct metadata *md, const struct metadata_cmd *cmd,
			struct metadata_result *ret)
{
	struct metadata_topic *t = metadata_topic(md, cmd->topic_id);
	const struct tier_change *c = &cmd->tier;

	ret->tier_action = c->action;
	ret->partition = cmd->partition;
	switch (c->action) {
	case TIER_UPLOAD:
		upload(&t->remote[cmd->partition], metadata_tier_use(md, t) != TIER_USED, c);
		break;
	case TIER_TRIM:
		trim(&t->remote[cmd->partition], &c->next.extent);
		break;
	case TIER_RESERVE:
		t->remote[cmd->partition].reserved = c->generation;
		break;
	case TIER_ABANDON:
		ret->tier_notice = c->epoch;
		ret->tier_offset = (int64_t)c->generation;
		break;
	case TIER_SWEEP:
		md->tiering.generation = MAX(md->tiering.generation, c->generation);
		break;
	case TIER_SNAPSHOT:
		md->tiering.snapshot_cnt = MAX(md->tiering.snapshot_cnt, c->generation);
		break;
	case TIER_EVICT:
		t->remote[cmd->partition].evicted_end =
			MAX(t->remote[cmd->partition].evicted_end, (int64_t)c->generation);
		break;
	case TIER_FORGET:
		forget(&md->tiering, cmd->topic_id);
		break;
	}
}

/* ---- Snapshots ---- */

static void put_flags(struct buf *out, const struct metadata_remote *r)
{
	buf_put_u8(out, (r->was_paused ? REMOTE_PAUSED : 0) |
				(r->unclean_epoch ? REMOTE_UNCLEAN : 0) |
				(r->tracks_evictions ? REMOTE_TRACKED : 0));
	if (r->unclean_epoch) {
		buf_put_le32(out, (uint32_t)r->unclean_epoch);
		buf_put_le64(out, (uint64_t)r->unclean_end);
	}
	if (r->tracks_evictions)
		buf_put_le64(out, (uint64_t)r->evicted_end);
}

static bool get_flags(struct cursor *c, struct metadata_remote *r)
{
	uint8_t flags = cur_get_u8(c);

	r->was_paused = flags & REMOTE_PAUSED;
	r->tracks_evictions = flags & REMOTE_TRACKED;
	if (flags & REMOTE_UNCLEAN) {
		r->unclean_epoch = (int32_t)cur_get_le32(c);
		r->unclean_end = (int64_t)cur_get_le64(c);
	}
	if (r->tracks_evictions)
		r->evicted_end = (int64_t)cur_get_le64(c);
	return flags < 2 * REMOTE_TRACKED && (!(flags & REMOTE_UNCLEAN) || r->unclean_epoch > 0);
}

void metadata_put_tiering(struct buf *out, const struct metadata *md)
{
	const struct metadata_topic *t;

	buf_put_u8(out, md->is_spread);
	buf_put_le64(out, md->tiering.generation);
	for (uint32_t i = 0; (t = metadata_topic_at(md, i)); i++) {
		buf_put_u8(out, t->remote != NULL);
		for (uint32_t k = 0; t->remote && k < t->partition_cnt; k++) {
			tier_extent_encode(&t->remote[k].extent, out);
			put_oldest(out, &t->remote[k].oldest);
			buf_put_le64(out, t->remote[k].reserved);
			buf_put_le64(out, (uint64_t)t->remote[k].borrowed_end);
			put_flags(out, &t->remote[k]);
		}
	}
	buf_put_le32(out, md->tiering.deleted_cnt);
	for (uint32_t i = 0; i < md->tiering.deleted_cnt; i++) {
		buf_put(out, md->tiering.deleted[i].id, 16);
		buf_put_word8(out, word_of(md->tiering.deleted[i].name));
	}
	buf_put_le64(out, md->tiering.snapshot_cnt);
	buf_put_u8(out, (uint8_t)md->tiering.ancestor_cnt);
	for (uint32_t i = 0; i < md->tiering.ancestor_cnt; i++) {
		buf_put(out, md->tiering.ancestors[i].id, 16);
		buf_put_le64(out, md->tiering.ancestors[i].snapshot_cnt);
		buf_put_u8(out, (uint8_t)md->tiering.ancestors[i].objects);
	}
}

static bool get_flag(struct cursor *c)
{
	uint8_t flag = cur_get_u8(c);

	if (flag > 1)
		c->err = -EBADMSG;
	return flag;
}

static int get_topic(struct cursor *c, const struct metadata *md, struct metadata_topic *t)
{
	if (!get_flag(c))
		return t->own.remote_storage ? -EBADMSG : 0;
	if (!md->tiering.generation || t->is_internal ||
	    cur_left(c) / TIER_EXTENT_LEN < t->partition_cnt)
		return -EBADMSG;
	t->remote = metadata_alloc(t->partition_cnt, sizeof(*t->remote));
	for (uint32_t k = 0; k < t->partition_cnt; k++) {
		struct metadata_remote *r = &t->remote[k];

		if (tier_extent_decode(c, &r->extent))
			return -EBADMSG;
		get_oldest(c, &r->oldest);
		r->reserved = cur_get_le64(c);
		r->borrowed_end = (int64_t)cur_get_le64(c);
		if (!get_flags(c, r) || r->reserved > md->tiering.generation)
			return -EBADMSG;
	}
	return 0;
}

int metadata_get_tiering(struct cursor *c, struct metadata *md)
{
	char message[SENTENCE_MAX];

	md->is_spread = get_flag(c);
	md->tiering.generation = cur_get_le64(c);
	if (md->is_spread && (!md->is_cluster || md->balance.wants_shards))
		return -EBADMSG;
	for (uint32_t i = 0; i < md->topics.cnt; i++)
		if (get_topic(c, md, metadata_topic(md, md->topics.entries[i]->id)))
			return -EBADMSG;
	for (uint32_t left = cur_get_le32(c); left; left--) {
		struct metadata_gone *gone = add_deleted(&md->tiering);

		cur_copy(c, 16, gone->id);
		metadata_get_str(c, TOPIC_NAME_MAX, gone->name);
		if (c->err || metadata_check_name(gone->name, message))
			return -EBADMSG;
	}
	md->tiering.snapshot_cnt = cur_get_le64(c);
	md->tiering.ancestor_cnt = cur_get_u8(c);
	if (md->tiering.ancestor_cnt > METADATA_ANCESTOR_MAX)
		return -EBADMSG;
	for (uint32_t i = 0; i < md->tiering.ancestor_cnt; i++) {
		struct metadata_ancestor *a = &md->tiering.ancestors[i];

		cur_copy(c, 16, a->id);
		a->snapshot_cnt = cur_get_le64(c);
		a->objects = (enum ancestor_objects)cur_get_u8(c);
		if (a->objects > ANCESTOR_COPIED)
			return -EBADMSG;
	}
	return 0;
}
