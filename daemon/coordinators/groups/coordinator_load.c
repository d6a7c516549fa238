/* Loads the groups of a shard from __consumer_offsets, at startup or after a failover. */
#include "daemon/coordinators/groups/coordinator_impl.h"

#include "lib/base/sort.h"

#include <errno.h>
#include <search.h>
#include <stdio.h>
#include <stdlib.h>

struct loader {
	struct coordinator *c;
	struct be_partition *home; /* that is being read */
	struct coord_damage damage;
	struct buf intents; /* struct open_intent */
	struct list ghosts;
	void *ghost_ids; /* a search tree of their g.be.id */
};

/* A group that was deleted: what its deletion has left is removed. */
struct ghost {
	struct coord_group g; /* only core and home */
	struct list link;
	bool has_state;
};

struct open_intent {
	struct coord_group *g; /* be.name is empty: a ghost's */
	uint8_t topic_id[16];
	uint32_t partition;
	struct group_intent intent;
};

static int load_offset(struct coordinator *c, struct coord_group *g, const struct group_key *k,
		       const struct record *rec)
{
	struct group_offset o;
	int r;

	if (rec->value_len == RECORD_NULL) {
		group_offset_drop(g->core, k->topic_id, k->partition);
		return 0;
	}
	r = group_offset_decode(rec->value, rec->value_len, &o);
	if (r)
		return r;
	memcpy(o.topic_id, k->topic_id, 16);
	o.partition = k->partition;
	o.log_offset = rec->offset;
	g->order = MAX(g->order, o.order);
	r = group_offset_put(g->core, &o);
	/* Whoever it was delivered to is gone with the broker of then. */
	if (!r)
		group_on_failed(g->core, c->host->mono_us / 1000, k->topic_id, k->partition);
	return r;
}

/* Each rebalance writes all members, so decoding every record would take quadratic time. */
static int keep_state(struct coord_group *g, const struct record *rec)
{
	if (rec->value_len == RECORD_NULL)
		return 0;
	buf_reset(&g->loaded);
	buf_put_le64(&g->loaded, (uint64_t)rec->timestamp_ms);
	buf_put(&g->loaded, rec->value, rec->value_len);
	return buf_err(&g->loaded);
}

static int load_state(struct coordinator *c, struct coord_group *g)
{
	WORK_ON_GROUP(g);
	struct cursor in = cur_of(g->loaded.data, g->loaded.len);
	int r;
	int64_t written_ms = (int64_t)cur_get_le64(&in);

	group_keep_members(g->core);
	r = group_state_load(g->core, g->loaded.data + in.pos, cur_left(&in),
			     c->host->mono_us / 1000);
	/* Members that the stop took were there until now; else it was empty since it was written.
	 */
	if (!r)
		g->emptied_ms = group_is_unsettled(g->core) ? c->host->now_ms : written_ms;
	if (r != -EBADMSG)
		return r;
	/* Releases up to 0.2.0 wrote such a record for a group with too many topics. */
	host_tell(c->host, r, g->be.uid, "groups",
		  "the stored members of %s are unreadable and must join again", g->be.name);
	group_raise(g->core, c->host->incarnation * GENERATIONS_PER_LIFE);
	return 0;
}

/* Loads the state records that keep_state() has kept, unless r is an error. */
static int load_states(struct coordinator *c, int r, char *sentence)
{
	for (uint32_t i = 0; i < c->group_cnt; i++) {
		struct coord_group *g = c->groups[i];

		if (!r && g->loaded.len) {
			r = load_state(c, g);
			if (r)
				snprintf(sentence, SENTENCE_MAX,
					 OFFSETS_TOPIC ": the state of group %.200s: %s",
					 g->be.name, log_errno_name(r));
		}
		buf_fini(&g->loaded);
	}
	return r;
}

static int load_intent(struct loader *l, struct coord_group *g, const struct group_key *k,
		       const struct record *rec)
{
	struct open_intent *all = (struct open_intent *)(void *)l->intents.data, o = { .g = g };
	size_t cnt = l->intents.len / sizeof(*all);
	int r;

	/* A later one stands in for it. */
	for (size_t i = 0; i < cnt; i++) {
		if (all[i].g == g && all[i].partition == k->partition &&
		    !memcmp(all[i].topic_id, k->topic_id, 16)) {
			all[i] = all[cnt - 1];
			l->intents.len -= sizeof(*all);
			break;
		}
	}
	if (rec->value_len == RECORD_NULL)
		return 0;
	r = group_intent_decode(rec->value, rec->value_len, &o.intent);
	if (r)
		return r;
	memcpy(o.topic_id, k->topic_id, 16);
	o.partition = k->partition;
	buf_put(&l->intents, &o, sizeof(o));
	return buf_err(&l->intents);
}

static struct ghost *ghost_of(struct loader *l, struct be_partition *home, const uint8_t id[16])
{
	static const struct group_settings none;
	void **found = tfind(id, &l->ghost_ids, order_id);
	struct ghost *gh;

	if (found)
		return CONTAINER_OF(*found, struct ghost, g.be.id);
	gh = calloc(1, sizeof(*gh));
	if (!gh)
		return NULL;
	memcpy(gh->g.be.id, id, 16);
	gh->g.core = group_new("", id, &none);
	gh->g.home = home;
	gh->g.be.hash = home->number;
	list_put(&l->ghosts, &gh->link);
	return tsearch(gh->g.be.id, &l->ghost_ids, order_id) ? gh : NULL;
}

/* Writes what the deletion did not come to, or lost. */
static int bury(struct loader *l)
{
	int r = 0;

	LIST_FOREACH_ENTRY(struct ghost, gh, &l->ghosts, link) {
		if (!r)
			r = coord_write_nulls(l->c, &gh->g, false);
		if (!r && gh->has_state)
			r = coord_write_tombstone(l->c, &gh->g, GROUP_KEY_STATE, NULL, 0);
		if (!r && gh->g.label.len)
			r = coord_write_tombstone(l->c, &gh->g, GROUP_KEY_LABEL, NULL, 0);
		if (!r)
			r = coord_roster_bury(l->c, &gh->g) ?: redrive_bury(l->c, &gh->g);
	}
	return r;
}

static void ghosts_free(struct loader *l)
{
	LIST_FOREACH_SAFE(pos, tmp, &l->ghosts) {
		struct ghost *gh = LIST_ENTRY(pos, struct ghost, link);

		tdelete(gh->g.be.id, &l->ghost_ids, order_id);
		group_free(gh->g.core);
		buf_fini(&gh->g.label);
		buf_fini(&gh->g.kafka.loaded);
		redrive_forget(&gh->g, 0);
		free(gh);
	}
}

static int load_roster(struct loader *l, struct be_partition *home, const struct record *rec,
		       bool is_lost)
{
	struct coord_group *g = coord_find_id(l->c, coord_roster_key(rec));
	struct ghost *gh = g ? NULL : ghost_of(l, home, coord_roster_key(rec));

	return g || gh ? coord_roster_read(g ?: &gh->g, rec, is_lost) : -ENOMEM;
}

/* is_lost: its key alone is there. */
static int load_owned(struct loader *l, struct be_partition *home, const struct record *rec,
		      bool is_lost)
{
	struct ghost *gh = NULL;
	struct coord_group *g;
	struct group_key k;
	int r;

	if (coord_roster_key(rec))
		return load_roster(l, home, rec, is_lost);
	if (coord_is_hold(rec))
		return is_lost ? 0 : coord_load_hold(l->c, rec);
	if (rec->key_len == RECORD_NULL || group_key_is_other(rec->key, rec->key_len))
		return 0;
	r = group_key_decode(rec->key, rec->key_len, &k);
	if (r)
		return r;
	g = coord_find_id(l->c, k.group_id);
	if (!g) {
		gh = ghost_of(l, home, k.group_id);
		if (!gh)
			return -ENOMEM;
		g = &gh->g;
	}
	if (is_lost) {
		coord_damage_key(&l->damage, g, &k);
		return 0;
	}
	coord_damage_mended(&l->damage, g, &k);
	switch (k.type) {
	case GROUP_KEY_OFFSET:
		return load_offset(l->c, g, &k, rec);
	case GROUP_KEY_STATE:
		if (gh) {
			gh->has_state = rec->value_len != RECORD_NULL;
			return 0;
		}
		return keep_state(g, rec);
	case GROUP_KEY_INTENT:
		return load_intent(l, g, &k, rec);
	case GROUP_KEY_LABEL:
		return coord_load_label(g, rec);
	case GROUP_KEY_QUEUE:
	case GROUP_KEY_CHUNK:
	case GROUP_KEY_LETTERS:
		return l->c->hooks->load(l->c, g, home, &k, rec);
	case GROUP_KEY_REDRIVE_RUN:
	case GROUP_KEY_REDRIVE_STEP:
		return redrive_read(g, k.type, rec);
	}
	return -EBADMSG;
}

/* Every key of a group has its ID after the version and the type. */
static int load_record(struct loader *l, struct be_partition *home, const struct record *rec,
		       bool is_lost)
{
	const struct coord_group *g = rec->key_len != RECORD_NULL && rec->key_len >= 18
					      ? coord_find_id(l->c, rec->key + 2)
					      : NULL;
	WORK_ON_GROUP(g);

	// NOLINTNEXTLINE(clang-analyzer-core.StackAddressEscape): work_end() resets it.
	return g && g->is_quarantined ? 0 : load_owned(l, home, rec, is_lost);
}

/* Loads the records of one read. Corruption that no replica can repair is reported, and the keys
 * and tombstones in it are used if they are intact. */
static int load_reading(void *ctx, const struct part_reading *got, bool is_damaged)
{
	struct loader *l = ctx;
	struct be_partition *p = l->home;
	int r = 0;

	if (is_damaged)
		coord_damage_found(l->c, &l->damage, p, got->from, got->to);
	for (uint32_t i = 0; !r && i < got->cnt; i++)
		r = load_record(l, p, &got->recs[i],
				is_damaged && got->recs[i].value_len != RECORD_NULL);
	for (uint32_t i = 0; !r && is_damaged && !got->batch && i < l->c->group_cnt; i++) {
		if (coord_home_of(p->topic, l->c->groups[i]) != p)
			continue;
		coord_damage_any(&l->damage, l->c->groups[i]);
		/* A later roster may be lost, so the members must join again. */
		buf_reset(&l->c->groups[i]->kafka.loaded);
	}
	return r;
}

static int load_partition(struct loader *l, struct be_partition *p, char *sentence)
{
	struct be_why why;
	int r = part_open_now(READ_NOW, p, &why);

	if (r)
		snprintf(sentence, SENTENCE_MAX, "%.300s", why.text);
	l->home = p;
	return r ? r : tenure_replay(p, load_reading, l, sentence);
}

/* Offsets of topics that are gone: their deletion and these nulls are two steps. */
static int drop_orphans(struct coordinator *c, struct coord_group *g)
{
	const struct group_offset *o;

	for (uint32_t i = 0; (o = group_offset_at(g->core, i));) {
		uint8_t id[16];
		uint32_t partition = o->partition;
		int r;

		if (host_stored_topic(c->host, o->topic_id)) {
			i++;
			continue;
		}
		memcpy(id, o->topic_id, 16);
		r = coord_write_null(c, g, id, partition);
		if (r)
			return r;
		group_offset_drop(g->core, id, partition);
	}
	return 0;
}

static int finish_intents(struct loader *l)
{
	const struct open_intent *all = (const struct open_intent *)(void *)l->intents.data;

	for (size_t i = 0; i < l->intents.len / sizeof(*all); i++) {
		struct be_topic *t = host_stored_topic(l->c->host, all[i].topic_id);
		int r;

		if (!*all[i].g->be.name || !t || all[i].partition >= t->part_cnt)
			r = coord_drop_intent(l->c, all[i].g, all[i].topic_id, all[i].partition);
		else
			r = letter_resume(l->c, all[i].g, t, all[i].partition, &all[i].intent);
		if (r)
			return r;
	}
	return 0;
}

/* Those without a living group may have what a deleted one has left. */
static int load_all(struct loader *l, struct be_topic *t, const struct tenure *shard,
		    char *sentence)
{
	int r = 0;

	for (uint32_t i = shard->first; !r && i < t->part_cnt; i += shard->stride) {
		bool is_there = false;

		r = store_has(l->c->host->store, t->home, t->id, i, &is_there);
		/* Where the directory is gone, its records are damage like any other. */
		if (!r && (is_there || store_expects(l->c->host->store, t->id, i)))
			r = load_partition(l, t->parts[i], sentence);
	}
	return r;
}

/* Coordinators whose leader epochs differ by less than this never share a range of generations. */
#define EPOCHS_PER_CYCLE 256U

/*
 * After a stop that may have lost the end of __consumer_offsets, or damage in it: the generations
 * that stood there were told, and a commit that names one must not meet another of its number. Each
 * life of the broker has a range of them, as its incarnation is stable before anybody is told
 * anything.
 */
static void raise_generation(const struct coordinator *c, struct coord_group *g,
			     const struct be_partition *home, bool is_deferred)
{
	uint64_t beyond = group_generation(g->core) + GENERATIONS_PER_LIFE;

	beyond = MAX(beyond, c->host->incarnation * GENERATIONS_PER_LIFE);
	/* Two brokers can have the same incarnation, and the previous coordinator's raise may not
	 * have been replicated. The leader epoch therefore selects the range. */
	if (tenure_needs_proof(home)) {
		uint64_t range = beyond / GENERATIONS_PER_LIFE + 1;

		range += ((uint64_t)part_epoch(home) - range) % EPOCHS_PER_CYCLE;
		beyond = range * GENERATIONS_PER_LIFE;
	}
	if (is_deferred)
		group_raise_next(g->core, beyond);
	else
		group_raise(g->core, beyond);
}

/* More joins than a group has under one coordinator. */
#define MEMBER_IDS_PER_EPOCH UINT64_C(1000000000)

/* A process can outlive the record of its join, and must not find another member under its ID. Each
 * leader epoch of the group's log therefore has its own range of IDs. */
static void skip_lost_ids(struct coord_group *g, const struct be_partition *home)
{
	group_raise_ids(g->core, (uint64_t)MAX(part_leader_epoch(home), 0) * MEMBER_IDS_PER_EPOCH);
}

void coord_drop_absent(struct coordinator *c, struct coord_group *g)
{
	struct group_member_view v;
	uint32_t slot = GROUP_NONE;

	while (group_member_next(g->core, slot, &v)) {
		if (v.liveness != GROUP_AWAY || v.instance || v.ticket) {
			slot = v.slot;
			continue;
		}
		group_leave(g->core, c->host->mono_us / 1000, v.slot);
		coord_touch(c, g);
	}
}

int coord_load(struct coordinator *c, const struct tenure *shard, bool clean, char *sentence)
{
	struct be_topic *t = host_topic_find(c->host, OFFSETS_TOPIC);
	struct loader l = { .c = c };
	int r = 0;

	if (!t)
		return 0;
	list_init(&l.ghosts);
	r = c->hooks->on_loaded(c, shard,
				load_states(c, load_all(&l, t, shard, sentence), sentence));
	for (uint32_t i = 0; !r && i < c->group_cnt; i++) {
		struct coord_group *g = c->groups[i];
		WORK_ON_GROUP(g);
		bool awaits;

		if (coord_shard(c, g) != shard || g->is_quarantined)
			continue;
		r = coord_roster_load(c, g) ?: redrive_load(g);
		if (r)
			break;
		skip_lost_ids(g, coord_home_of(t, g));
		awaits = coord_await_members(c, g, clean);
		if (!c->host->has_kept_files)
			coord_drop_absent(c, g);
		r = drop_orphans(c, g);
		if (!r)
			r = coord_lower_offsets(c, g);
		if (!clean || l.damage.cnt)
			raise_generation(c, g, coord_home_of(t, g),
					 (awaits || g->kafka.roster.cnt) && !l.damage.cnt);
		coord_touch(c, g);
	}
	if (!r)
		r = finish_intents(&l);
	if (!r)
		r = bury(&l);
	if (r && !*sentence)
		snprintf(sentence, SENTENCE_MAX, OFFSETS_TOPIC " cannot be updated: %s",
			 log_errno_name(r));
	coord_damage_tell(c, &l.damage);
	coord_damage_fini(&l.damage);
	ghosts_free(&l);
	buf_fini(&l.intents);
	return r;
}
