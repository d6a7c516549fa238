/*
 * Snapshots of the metadata. All numbers little-endian; str8 is a length byte and so many bytes.
 *
 *   "TFMD", u32 version, u64 length of the payload, payload, u64 XXH3-64 of all before
 *
 * The payload:
 *   16 cluster id, u64 applied index, u64 term, u64 generation
 *   u32 count, topics in the order of names:
 *       str8 name, 16 id, u32 partitions, u32 uid, u32 gid, u16 mode,
 *       i64 created, i64 config changed, i64 permissions changed,
 *       u8 count, own settings in the order of the table as in a CONFIG command (metadata_cmd.h)
 *   u32 count, brokers in the order of node ids:
 *       u32 node, 16 directory id, u64 incarnation, i64 registered, str8 address, str8 rack
 *   u32 count, forwarders in the order of directory ids:
 *       16 directory id, u64 incarnation, u64 last index, u64 floor, u32 count, answers:
 *           u64 number, i32 errno, 16 id of topic or group, u16 length, sentence
 *   u32 count, groups in the order of names:
 *       str8 name, 16 id, u32 uid, u32 gid, u16 mode,
 *       i64 created, i64 config changed, i64 permissions changed,
 *       u8 count, own settings likewise
 *
 *   of version 3, which is that of clusters, besides:
 *   members as in a MEMBERS command, u8 1 where a broker has ever joined, else 0 and the end
 *   u32 turn of the next replica that is placed
 *   for each broker: u8 1 where it has a session
 *   for each topic, each partition: u8 count and so many u32 nodes, u8 set in sync, u8 marked,
 *       u8 joined, u32 leader, i32 epoch, u32 version
 *
 *   of version 4, which was written only while a broker is drained, awaited or was removed, or
 *   replicas move:
 *   behind each broker's session u8 duty (enum metadata_duty), u32 partitions when it began to
 *   drain; behind u8 joined of each partition u8 leaving
 *
 *   of version 5, which was written only if a subject had ever existed:
 *   all of version 4, and behind it what metadata_subject.c says
 *
 *   of version 6, which was written only while there are soft-deleted schemas:
 *   all of version 5, then those schemas (see metadata_subject.c)
 *
 *   of version 7, which was written only while extended commands (metadata_cmd.h) have an effect:
 *   all of version 4; u8 number of the additions of versions 5 and 6 that follow, and those; the
 *   dynamic settings of all brokers and those of each broker, as in broker_overrides.h
 *
 *   of version 8, which was written only while the registry uses features of wire version 8:
 *   all of version 7, then the section that metadata_registry.c describes
 *
 *   of version 9, which was written only during a rebalance, if placement considers hosts (flag 1),
 *   or if a spread is requested (flag 2): all of version 8, then u8 flags, u64 run, u32 moves
 *   started, u32 moves left
 *
 *   of version 10, which was written once the groups are spread: all of version 9
 *
 *   of version 11, which was written once tiered storage has been used: all of version 9, then the
 *   section that metadata_tier.c describes
 *
 *   of version 12, which was written once auditing has started, as it does with the first user, ACL
 *   or quota: all of version 11, then u32 length and the sections that access/access.h describes,
 *   then the section that audit/audit.h describes
 *
 *   of version 13, which was written if a user was removed, a compression.type, a quota key or a
 *   total requires wire version 9, or flag 2, 4 or 8 is set: all of version 11, then u8 flags (1:
 *   the additions of version 12 follow, 2: the gateways are new, 4: the default compression.type
 *   is producer, 8: the links follow last)
 *
 *   of version 14, which is the oldest one that is still written: all of version 13, then
 *   the section that metadata_contract.c describes, and a struct upgrade_state. Each topic and
 *   group ends with the fields that metadata_trash.c describes
 *
 *   of version 15, which a cluster writes once it has wire version 11: all of version 14, and each
 *   partition ends with u8 has_synced, u8 flush, i32 trim epoch, i64 trim offset. The frozen rules
 *   (access/frozen.h) of each entry of the trash follow last. A single broker writes this version
 *   only if its trash has entries
 *
 *   of version 16, which is written once a broker has reported its static settings: all of version
 *   15, and before the frozen rules the static settings of each broker, as in broker_overrides.h
 *
 *   of version 17, which is written once a topic has erased a key: all of version 16, then the
 *   erasures, as docs/internals/disk-format.md describes
 *
 *   of version 18, which a cluster writes once it has wire version 13: all of version 17, and each
 *   partition ends with u8 slack, and if it has leaving replicas with 5 times u32 former replica
 *
 * Version 2 is the payload alone. Version 1 had no groups, and ended with the forwarders. Every
 * version is still read.
 *
 * From version 14 on, one state has one encoding. The decoder believes nothing but the checksum's
 * arithmetic: orders, bounds and clashes are checked again, so that a wrong snapshot is -EBADMSG
 * and never a broken invariant.
 */
#include "lib/base/hash.h"
#include "raft/metadata/metadata_state.h"

#include <errno.h>

#define SNAPSHOT_MAGIC 0x444d4654U /* "TFMD" */
#define SNAPSHOT_VERSION_CLUSTER 3
#define SNAPSHOT_VERSION_JOBS 4
#define SNAPSHOT_VERSION_SUBJECTS 5
#define SNAPSHOT_VERSION_EXTENDED 7
#define SNAPSHOT_VERSION_REGISTRY 8
#define SNAPSHOT_VERSION_BALANCE 9
#define SNAPSHOT_VERSION_SPREAD 10
#define SNAPSHOT_VERSION_TIERING 11
#define SNAPSHOT_VERSION_ACCESS 12
#define SNAPSHOT_VERSION_FLAGS 13
#define SNAPSHOT_VERSION_FINALIZED 14
#define SNAPSHOT_VERSION_SURVIVORS 15
#define SNAPSHOT_VERSION_STATIC_SETTINGS 16
#define SNAPSHOT_VERSION_ERASURES 17
#define SNAPSHOT_VERSION_SLACK 18
#define FLAG_ACCESS 1U
#define FLAG_NEW_GATEWAYS 2U
#define FLAG_PRODUCER 4U
#define FLAG_LINKS 8U
#define FLAG_BATCHES 16U
#define SNAPSHOT_HEAD_LEN 16
#define SNAPSHOT_SUM_LEN 8

static void put_forwarder(struct buf *out, const struct metadata_forwarder *f)
{
	buf_put(out, f->directory_id, 16);
	buf_put_le64(out, f->incarnation);
	buf_put_le64(out, f->last_index);
	buf_put_le64(out, f->floor);
	buf_put_le32(out, f->answer_cnt);
	for (uint32_t i = 0; i < f->answer_cnt; i++) {
		const struct metadata_answer *a = &f->answers[i];

		buf_put_le64(out, a->number);
		buf_put_le32(out, (uint32_t)a->err);
		buf_put(out, a->id, 16);
		buf_put_word16(out, word_of(a->sentence));
	}
}

static void put_access(struct buf *out, const struct metadata *md)
{
	size_t start = out->len;

	buf_put_le32(out, 0);
	access_encode(&md->access, out);
	if (!out->err)
		buf_set_le32(out, start, (uint32_t)(out->len - start - 4));
	metadata_put_audit(out, md);
}

static int get_access(struct cursor *c, struct metadata *md)
{
	uint32_t len = cur_get_le32(c);
	const void *sections = cur_get(c, len);
	int err = c->err ?: access_decode(sections, len, &md->access);

	return err ? err : metadata_get_audit(c, md);
}

/* Appends the sections after the cluster's state. */
static void put_tail(struct buf *out, uint32_t version, const struct metadata *md)
{
	uint8_t addition_cnt = md->deleted_cnt ? 2 : metadata_has_subjects(md);

	buf_put_u8(out, addition_cnt);
	if (addition_cnt >= 1)
		metadata_put_subjects(out, md);
	if (addition_cnt >= 2)
		metadata_put_deleted(out, md);
	overrides_encode(&md->overrides, out);
	for (uint32_t i = 0; i < md->broker_cnt; i++)
		overrides_encode(&md->brokers[i].overrides, out);
	metadata_put_registry(out, md);
	metadata_put_balance(out, md);
	metadata_put_tiering(out, md);
	buf_put_u8(out, (md->audit.is_on ? FLAG_ACCESS : 0) |
				(md->has_new_gateways ? FLAG_NEW_GATEWAYS : 0) |
				(md->defaults_to_producer ? FLAG_PRODUCER : 0) |
				(md->defaults_to_batches ? FLAG_BATCHES : 0) |
				(metadata_has_links(md) ? FLAG_LINKS : 0));
	if (md->audit.is_on)
		put_access(out, md);
	if (metadata_has_links(md))
		metadata_put_links(out, md);
	metadata_put_contracts(out, md);
	upgrade_encode(&md->upgrade, out);
	for (uint32_t i = 0; version >= SNAPSHOT_VERSION_STATIC_SETTINGS && i < md->broker_cnt; i++)
		overrides_encode(&md->brokers[i].static_settings, out);
}

static int get_flagged(struct cursor *c, uint32_t version, struct metadata *md)
{
	uint8_t flags = version >= SNAPSHOT_VERSION_FLAGS ? cur_get_u8(c) : FLAG_ACCESS;
	int err;

	if (flags > (FLAG_ACCESS | FLAG_NEW_GATEWAYS | FLAG_PRODUCER | FLAG_LINKS |
		     (version >= SNAPSHOT_VERSION_SURVIVORS ? FLAG_BATCHES : 0)))
		return -EBADMSG;
	md->has_new_gateways = flags & FLAG_NEW_GATEWAYS;
	md->defaults_to_producer = flags & FLAG_PRODUCER;
	md->defaults_to_batches = flags & FLAG_BATCHES;
	err = flags & FLAG_ACCESS ? get_access(c, md) : 0;
	return !err && flags & FLAG_LINKS ? metadata_get_links(c, md) : err;
}

static int get_tail(struct cursor *c, uint32_t version, struct metadata *md)
{
	uint32_t addition_cnt = version >= SNAPSHOT_VERSION_EXTENDED
					? cur_get_u8(c)
					: version - SNAPSHOT_VERSION_JOBS;
	int err = addition_cnt > 2 ? -EBADMSG : 0;

	if (!err && addition_cnt >= 1)
		err = metadata_get_subjects(c, md);
	if (!err && addition_cnt >= 2)
		err = metadata_get_deleted(c, md);
	if (err || version < SNAPSHOT_VERSION_EXTENDED)
		return err;
	overrides_decode(c, &md->overrides);
	for (uint32_t i = 0; i < md->broker_cnt; i++)
		overrides_decode(c, &md->brokers[i].overrides);
	if (c->err == -EPROTONOSUPPORT)
		return c->err;
	if (version >= SNAPSHOT_VERSION_REGISTRY)
		err = metadata_get_registry(c, md);
	if (!err && version >= SNAPSHOT_VERSION_BALANCE)
		err = metadata_get_balance(c, md);
	if (!err && version >= SNAPSHOT_VERSION_TIERING)
		err = metadata_get_tiering(c, md);
	if (!err && version >= SNAPSHOT_VERSION_ACCESS)
		err = get_flagged(c, version, md);
	if (err || version < SNAPSHOT_VERSION_FINALIZED)
		return err;
	err = metadata_get_contracts(c, md) ?: upgrade_decode(c, &md->upgrade);
	for (uint32_t i = 0; version >= SNAPSHOT_VERSION_STATIC_SETTINGS && i < md->broker_cnt; i++)
		overrides_decode(c, &md->brokers[i].static_settings);
	return err ?: c->err;
}

/* Every release rejects a snapshot that an older version could have expressed. */
static uint32_t version_of(const struct metadata *md)
{
	if (md->is_cluster && md->upgrade.version >= SINCE_SYNC_QUORUM)
		return SNAPSHOT_VERSION_SLACK;
	if (metadata_has_erased(md))
		return SNAPSHOT_VERSION_ERASURES;
	for (uint32_t i = 0; i < md->broker_cnt; i++)
		if (md->brokers[i].static_settings.set)
			return SNAPSHOT_VERSION_STATIC_SETTINGS;
	if (md->defaults_to_batches ||
	    ((md->is_cluster || metadata_trash_cnt(md)) && md->upgrade.version >= SINCE_SURVIVORS))
		return SNAPSHOT_VERSION_SURVIVORS;
	return SNAPSHOT_VERSION_FINALIZED;
}

static void put_partition(struct buf *out, uint32_t version, const struct metadata_partition *p)
{
	buf_put_u8(out, p->replica_cnt);
	for (unsigned i = 0; i < p->replica_cnt; i++)
		buf_put_le32(out, p->replicas[i]);
	buf_put_u8(out, p->in_sync);
	buf_put_u8(out, p->marked);
	buf_put_u8(out, p->joined);
	buf_put_u8(out, p->leaving);
	buf_put_le32(out, p->leader);
	buf_put_le32(out, (uint32_t)p->epoch);
	buf_put_le32(out, p->version);
	if (version < SNAPSHOT_VERSION_SURVIVORS)
		return;
	buf_put_u8(out, p->has_synced);
	buf_put_u8(out, p->flush);
	buf_put_le32(out, (uint32_t)p->trim_epoch);
	buf_put_le64(out, (uint64_t)p->trim_offset);
	if (version >= SNAPSHOT_VERSION_SLACK)
		buf_put_u8(out, p->slack);
	for (unsigned i = 0; version >= SNAPSHOT_VERSION_SLACK && p->leaving && i < FACTOR_MAX; i++)
		buf_put_le32(out, p->former[i]);
}

static void put_cluster(struct buf *out, uint32_t version, const struct metadata *md)
{
	metadata_put_members(out, &md->members);
	buf_put_u8(out, md->is_cluster);
	if (!md->is_cluster)
		return;
	buf_put_le32(out, md->turn);
	for (uint32_t i = 0; i < md->broker_cnt; i++) {
		buf_put_u8(out, md->brokers[i].is_live);
		buf_put_u8(out, (uint8_t)md->brokers[i].duty);
		buf_put_le32(out, md->brokers[i].drain_cnt);
	}
	for (uint32_t i = 0; i < metadata_topic_cnt(md); i++) {
		const struct metadata_topic *t = metadata_topic_at(md, i);

		for (uint32_t k = 0; k < t->partition_cnt; k++)
			put_partition(out, version, &t->partitions[k]);
	}
}

void metadata_encode(const struct metadata *md, struct buf *out)
{
	size_t start = out->len;
	uint32_t version = version_of(md);

	buf_put_le32(out, SNAPSHOT_MAGIC);
	buf_put_le32(out, version);
	buf_put_le64(out, 0);
	buf_put(out, md->cluster_id, 16);
	buf_put_le64(out, md->applied_index);
	buf_put_le64(out, md->applied_term);
	buf_put_le64(out, md->generation);
	buf_put_le32(out, metadata_topic_cnt(md));
	for (uint32_t i = 0; i < metadata_topic_cnt(md); i++)
		metadata_put_topic(out, metadata_topic_at(md, i));
	buf_put_le32(out, md->broker_cnt);
	for (uint32_t i = 0; i < md->broker_cnt; i++) {
		const struct metadata_broker *b = &md->brokers[i];

		buf_put_le32(out, b->node);
		buf_put(out, b->directory_id, 16);
		buf_put_le64(out, b->incarnation);
		buf_put_le64(out, (uint64_t)b->registered_ms);
		buf_put_word8(out, word_of(b->address));
		buf_put_word8(out, word_of(b->rack));
	}
	buf_put_le32(out, md->forwarder_cnt);
	for (uint32_t i = 0; i < md->forwarder_cnt; i++)
		put_forwarder(out, md->forwarders[i]);
	buf_put_le32(out, metadata_group_cnt(md));
	for (uint32_t i = 0; i < metadata_group_cnt(md); i++)
		metadata_put_group(out, metadata_group_at(md, i));
	put_cluster(out, version, md);
	put_tail(out, version, md);
	if (version >= SNAPSHOT_VERSION_SURVIVORS)
		metadata_put_frozen(md, out);
	if (version >= SNAPSHOT_VERSION_ERASURES)
		metadata_put_erasures(out, md);
	if (out->err)
		return;
	buf_set_le64(out, start + 8, out->len - start - SNAPSHOT_HEAD_LEN);
	buf_put_le64(out, hash_xxh3(out->data + start, out->len - start));
}

static int get_broker(struct cursor *c, struct metadata *md)
{
	struct metadata_broker b = { .node = cur_get_le32(c) };
	uint32_t cnt = md->broker_cnt;

	cur_copy(c, 16, b.directory_id);
	b.incarnation = cur_get_le64(c);
	b.registered_ms = (int64_t)cur_get_le64(c);
	metadata_get_str(c, METADATA_STR_MAX, b.address);
	metadata_get_str(c, METADATA_STR_MAX, b.rack);
	if (c->err || (cnt && md->brokers[cnt - 1].node >= b.node))
		return -EBADMSG;
	for (uint32_t i = 0; i < cnt && !metadata_is_zero(b.directory_id); i++)
		if (!memcmp(md->brokers[i].directory_id, b.directory_id, 16))
			return -EBADMSG;
	*metadata_insert_broker(md, b.node) = b;
	return 0;
}

static int get_answer(struct cursor *c, struct metadata_forwarder *f)
{
	uint64_t number = cur_get_le64(c);
	int32_t err = (int32_t)cur_get_le32(c);
	char sentence[SENTENCE_MAX];
	uint8_t id[16];

	cur_copy(c, 16, id);
	cur_copy_str(c, cur_get_le16(c), SENTENCE_MAX - 1, sentence);
	if (c->err || err > 0 || err < -4095)
		return -EBADMSG;
	for (uint32_t i = 0; i < f->answer_cnt; i++)
		if (f->answers[i].number == number)
			return -EBADMSG;
	metadata_put_answer(f, number, err, id, sentence);
	return 0;
}

static int get_forwarder(struct cursor *c, struct metadata *md)
{
	struct metadata_forwarder *f;
	uint64_t incarnation, last_index, floor;
	uint8_t id[16];
	uint32_t cnt;

	cur_copy(c, 16, id);
	incarnation = cur_get_le64(c);
	last_index = cur_get_le64(c);
	floor = cur_get_le64(c);
	cnt = cur_get_le32(c);
	if (c->err || metadata_is_zero(id) || cnt > METADATA_ANSWER_CNT ||
	    last_index > md->applied_index ||
	    (md->forwarder_cnt &&
	     memcmp(md->forwarders[md->forwarder_cnt - 1]->directory_id, id, 16) >= 0))
		return -EBADMSG;
	f = metadata_insert_forwarder(md, id);
	f->incarnation = incarnation;
	f->last_index = last_index;
	f->floor = floor;
	for (uint32_t i = 0; i < cnt; i++) {
		int err = get_answer(c, f);

		if (err)
			return err;
	}
	return 0;
}

/* What stays is kept by brokers that keep partitions, what leaves by others that had joined. */
static bool are_kept(const struct metadata *md, const struct metadata_partition *p)
{
	for (unsigned i = 0; i < p->replica_cnt; i++) {
		enum metadata_duty duty = metadata_broker(md, p->replicas[i])->duty;

		if (duty != DUTY_KEEPS && (duty != DUTY_DRAINS || !(p->leaving >> i & 1)))
			return false;
	}
	return true;
}

static int get_partition(struct cursor *c, uint32_t version, const struct metadata *md,
			 struct metadata_partition *p)
{
	uint8_t cnt = cur_get_u8(c), all, fit;

	if (!cnt || cnt > REPLICA_MAX)
		return -EBADMSG;
	while (p->replica_cnt < cnt) {
		uint32_t node = cur_get_le32(c);

		if (!metadata_broker(md, node) || metadata_replica(p, node))
			return -EBADMSG;
		p->replicas[p->replica_cnt++] = node;
	}
	p->in_sync = cur_get_u8(c);
	p->marked = cur_get_u8(c);
	p->joined = cur_get_u8(c);
	if (version >= SNAPSHOT_VERSION_JOBS)
		p->leaving = cur_get_u8(c);
	p->leader = cur_get_le32(c);
	p->epoch = (int32_t)cur_get_le32(c);
	p->version = cur_get_le32(c);
	if (version >= SNAPSHOT_VERSION_SURVIVORS) {
		p->has_synced = cur_get_u8(c);
		p->flush = cur_get_u8(c);
		p->trim_epoch = (int32_t)cur_get_le32(c);
		p->trim_offset = (int64_t)cur_get_le64(c);
	}
	if (version >= SNAPSHOT_VERSION_SLACK)
		p->slack = cur_get_u8(c);
	for (unsigned i = 0; version >= SNAPSHOT_VERSION_SLACK && p->leaving && i < FACTOR_MAX; i++)
		p->former[i] = cur_get_le32(c);
	if (p->has_synced & ~p->marked || p->flush > METADATA_FLUSH_COMPLETE ||
	    p->trim_offset < 0 || p->slack >= REPLICA_MAX)
		return -EBADMSG;
	all = (uint8_t)((1U << cnt) - 1);
	if (c->err || !p->in_sync || p->in_sync & ~p->joined ||
	    (p->joined | p->marked | p->leaving) & ~all || !are_kept(md, p))
		return -EBADMSG;
	fit = metadata_fit(md, p);
	return (p->leader ? fit & metadata_replica(p, p->leader) : !fit) ? 0 : -EBADMSG;
}

static int get_duty(struct cursor *c, struct metadata_broker *b)
{
	uint8_t duty = cur_get_u8(c);

	b->drain_cnt = cur_get_le32(c);
	if (duty > DUTY_REMOVED || (duty > DUTY_DRAINS && b->is_live))
		return -EBADMSG;
	b->duty = (enum metadata_duty)duty;
	return 0;
}

static int get_cluster(struct cursor *c, uint32_t version, struct metadata *md)
{
	uint8_t is_cluster;

	metadata_get_members(c, &md->members);
	is_cluster = cur_get_u8(c);
	if (c->err || is_cluster > 1 || (is_cluster && !md->broker_cnt) ||
	    (!is_cluster && !md->members.cnt && version < SNAPSHOT_VERSION_SUBJECTS))
		return -EBADMSG;
	if (!is_cluster)
		return 0;
	md->is_cluster = true;
	md->is_spread = version == SNAPSHOT_VERSION_SPREAD;
	md->turn = cur_get_le32(c);
	for (uint32_t i = 0; i < md->broker_cnt; i++) {
		uint8_t is_live = cur_get_u8(c);

		if (is_live > 1 || !md->brokers[i].node)
			return -EBADMSG;
		md->brokers[i].is_live = is_live;
		if (version >= SNAPSHOT_VERSION_JOBS && get_duty(c, &md->brokers[i]))
			return -EBADMSG;
	}
	if (!metadata_keeper_cnt(md))
		return -EBADMSG;
	for (uint32_t i = 0; i < md->topics.cnt; i++) {
		struct metadata_topic *t = metadata_topic(md, md->topics.entries[i]->id);

		t->partitions = metadata_alloc(t->partition_cnt, sizeof(*t->partitions));
		for (uint32_t k = 0; k < t->partition_cnt; k++)
			if (get_partition(c, version, md, &t->partitions[k]))
				return -EBADMSG;
	}
	return 0;
}

/* Only who has never joined has no directory. */
static bool have_disks(const struct metadata *md)
{
	for (uint32_t i = 0; i < md->broker_cnt; i++)
		if (metadata_is_zero(md->brokers[i].directory_id) &&
		    md->brokers[i].duty < DUTY_AWAITED)
			return false;
	return true;
}

/* A counted list of one kind. */
static int get_list(struct cursor *c, struct metadata *md, uint32_t max,
		    int (*get)(struct cursor *, struct metadata *))
{
	uint32_t cnt = cur_get_le32(c);
	int err = cnt > max ? -EBADMSG : 0;

	for (uint32_t i = 0; i < cnt && !err; i++)
		err = get(c, md);
	return err;
}

/* The same for topics or groups, of which a user may have `share`. */
static int get_named(struct cursor *c, struct metadata *md, uint32_t version, uint32_t share,
		     int (*get)(struct cursor *, struct metadata *, bool))
{
	uint32_t cnt = cur_get_le32(c);
	int err = cnt > ALL_SHARES(share) + TRASH_STORED_MAX ? -EBADMSG : 0;

	for (uint32_t i = 0; i < cnt && !err; i++)
		err = get(c, md, version >= SNAPSHOT_VERSION_FINALIZED);
	return err;
}

/* Checks what stands around the payload and points the cursor at it. */
static int open_envelope(const uint8_t *data, size_t len, uint32_t *ret_version,
			 struct cursor *ret_payload)
{
	struct cursor c;
	uint32_t magic, version;
	uint64_t payload_len;

	cur_init(&c, data, len);
	magic = cur_get_le32(&c);
	version = cur_get_le32(&c);
	payload_len = cur_get_le64(&c);
	if (c.err || magic != SNAPSHOT_MAGIC || !version)
		return -EBADMSG;
	if (version > SNAPSHOT_VERSION_SLACK)
		return -EPROTONOSUPPORT;
	if (len < SNAPSHOT_HEAD_LEN + SNAPSHOT_SUM_LEN ||
	    payload_len != len - SNAPSHOT_HEAD_LEN - SNAPSHOT_SUM_LEN ||
	    le64_load(data + len - SNAPSHOT_SUM_LEN) != hash_xxh3(data, len - SNAPSHOT_SUM_LEN))
		return -EBADMSG;
	*ret_version = version;
	cur_init(ret_payload, data + SNAPSHOT_HEAD_LEN, payload_len);
	return 0;
}

static int decode(const void *data, size_t len, struct metadata **ret)
{
	struct metadata *md;
	struct cursor c;
	uint8_t cluster_id[16];
	uint32_t version;
	int err = open_envelope(data, len, &version, &c);

	if (err)
		return err;
	cur_copy(&c, 16, cluster_id);
	md = metadata_new(cluster_id);
	if (!md)
		return -ENOMEM;
	md->applied_index = cur_get_le64(&c);
	md->applied_term = cur_get_le64(&c);
	md->generation = cur_get_le64(&c);
	err = get_named(&c, md, version, TOPIC_CNT_MAX, metadata_get_topic);
	if (!err)
		err = get_list(&c, md, METADATA_BROKER_MAX, get_broker);
	if (!err)
		err = get_list(&c, md, METADATA_FORWARDER_MAX, get_forwarder);
	if (!err && version > 1)
		err = get_named(&c, md, version, GROUP_CNT_MAX, metadata_get_group);
	if (!err && version >= SNAPSHOT_VERSION_CLUSTER)
		err = get_cluster(&c, version, md);
	if (!err && version >= SNAPSHOT_VERSION_SUBJECTS)
		err = get_tail(&c, version, md);
	if (!err && version >= SNAPSHOT_VERSION_SURVIVORS)
		metadata_get_frozen(&c, md);
	if (!err && version >= SNAPSHOT_VERSION_ERASURES)
		err = metadata_get_erasures(&c, md);
	metadata_count_registry(md);
	if (!err && (c.err || cur_left(&c) || !have_disks(md) ||
		     (version >= SNAPSHOT_VERSION_FINALIZED && version != version_of(md))))
		err = -EBADMSG;
	if (err)
		metadata_free(md);
	else
		*ret = md;
	return err;
}

int metadata_copy(const struct metadata *md, struct metadata **ret)
{
	struct buf snapshot = { 0 };
	int err;

	metadata_encode(md, &snapshot);
	err = buf_err(&snapshot) ?: decode(snapshot.data, snapshot.len, ret);
	buf_fini(&snapshot);
	return err;
}

/* A copy puts the state of an old snapshot through the checks of the sections that it lacks. */
int metadata_decode(const void *data, size_t len, struct metadata **ret)
{
	struct metadata *md = NULL;
	int err = decode(data, len, &md);

	if (err)
		return err;
	if (le32_load((const uint8_t *)data + 4) >= SNAPSHOT_VERSION_FINALIZED) {
		*ret = md;
		return 0;
	}
	err = metadata_copy(md, ret);
	metadata_free(md);
	return err;
}
