/*
 * Deletes, restores and purges a topic and a group that no other program uses.
 *
 * A call that has failed can still take effect later. So each step repeats its call until the
 * metadata shows the result, and a resumable producer writes all records.
 */
#include "tests/sim/mixed/mix.h"
#include "tests/sim/tier/simtier.h"

#include "store/store_impl.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>

#define PREFIX "bin"
#define NAME_LEN 16
#define LINE_LEN 400U
#define LINES_PER_LIFE 3U /* more than a segment */
#define LIVES_MAX 4U
#define SETTING "retention.ms=123456789\n"
#define COMMITTED 2
/* The metadata log is retained back to the second-newest snapshot. */
#define FILLER_CNT 10100U
#define FILLER_PROGRAMS 4U

enum kind { TOPIC, GROUP };

/* A topic or group, as the newest metadata has described it. */
struct item {
	enum kind kind;
	uint8_t id[16];
	char name[NAME_LEN], entry[NAME_LEN + 20]; /* `entry` is empty outside the trash */
	uint64_t life;
	bool is_gone;
};

struct bin {
	struct program *p;
	struct item topic, group;
	struct fleet_broker *avoided; /* a broker that is known to be unreachable, or NULL */
	char text[LIVES_MAX * LINES_PER_LIFE * LINE_LEN + 1];
	size_t len;
	int64_t deleted_us;
};

static const uint64_t dirs[] = { [TOPIC] = NODE_TOPICS, [GROUP] = NODE_GROUPS };

/* ---- The metadata ---- */

static const struct metadata *newest(struct program *p)
{
	MIX_AWAIT(p, script_metadata(p->c) &&
			     metadata_applied_index(script_metadata(p->c)) >= p->c->known.index);
	return script_metadata(p->c);
}

static const uint8_t *find_id(const struct metadata *md, enum kind kind, const char *name)
{
	const struct metadata_topic *t = metadata_find_topic(md, name);
	const struct metadata_group *g = metadata_find_group(md, name);

	return kind == TOPIC ? t ? t->id : NULL : g ? g->id : NULL;
}

/* Returns NULL if the item is not in this metadata. */
static const struct trash_state *find_state(const struct metadata *md, const struct item *it,
					    const char **ret_name)
{
	const struct metadata_topic *t = metadata_find_topic_id(md, it->id);
	const struct metadata_group *g = metadata_find_group_id(md, it->id);

	*ret_name = t ? t->name : g ? g->name : "";
	return t ? &t->trash : g ? &g->trash : NULL;
}

/* Updates the item. Returns whether it was deleted, restored or purged. */
static bool refresh(struct program *p, struct item *it)
{
	const char *name;
	const struct trash_state *s = find_state(newest(p), it, &name);

	it->is_gone = !s;
	if (!s || s->life == it->life)
		return !s;
	it->life = s->life;
	snprintf(it->name, sizeof(it->name), "%.*s", NAME_LEN - 1, name);
	snprintf(it->entry, sizeof(it->entry), "%s", s->key ? s->key + 1 : "");
	return true;
}

/* Whether the broker has applied the item's last change. */
static bool is_current(struct fleet_broker *b, const struct item *it)
{
	const struct metadata *md = b ? simcluster_metadata_of(b) : NULL;
	const char *name;
	const struct trash_state *s = md ? find_state(md, it, &name) : NULL;

	return s && s->life == it->life;
}

static struct fleet_broker *pick_mount(const struct bin *bin)
{
	struct fleet_broker *b;

	MIX_AWAIT(bin->p, (b = program_mount(bin->p)) && b != bin->avoided);
	return b;
}

/* Writes to a file below a fixed directory, on any mount. */
static int tell(const struct bin *bin, uint64_t dir, const char *name, const char *file,
		const char *text)
{
	char path[40];
	int r;

	snprintf(path, sizeof(path), "%.*s/%s", NAME_LEN, name, file);
	r = program_open_at(bin->p, pick_mount(bin), dir, path + !*name, O_WRONLY);
	if (r)
		return r;
	r = program_write(bin->p, text, strlen(text));
	program_close(bin->p);
	return r;
}

/* ---- The contents ---- */

/* Reads a whole file as a string. Returns false on an error. */
static bool load(struct program *p, struct fleet_broker *b, uint64_t dir, const char *name,
		 const char *file, struct buf *ret)
{
	char path[80];
	int r;

	snprintf(path, sizeof(path), "%s/%s", name, file);
	r = script_cat(p, b->idx, dir, path, ret);
	buf_put_u8(ret, 0);
	ret->len--;
	return !r;
}

static bool has_records(struct bin *bin, struct fleet_broker *b)
{
	const struct item *t = &bin->topic;
	uint64_t dir = *t->entry ? NODE_TRASH_TOPICS : NODE_TOPICS;
	const char *name = *t->entry ? t->entry : t->name;
	struct program *p = bin->p;
	struct buf text = { 0 };
	bool is_equal = is_current(b, t) && load(p, b, dir, name, "0", &text);

	MUST(p, !is_equal || (text.len <= bin->len && !memcmp(text.data, bin->text, text.len)));
	is_equal = is_equal && text.len == bin->len && load(p, b, dir, name, "config", &text);
	MUST(p, !is_equal || strstr((char *)text.data, SETTING));
	buf_fini(&text);
	return is_equal;
}

static bool has_offset(struct bin *bin, struct fleet_broker *b)
{
	struct buf text = { 0 };
	char file[40];
	bool is_equal;

	snprintf(file, sizeof(file), "offsets/%s/0", bin->topic.name);
	is_equal = load(bin->p, b, NODE_GROUPS, bin->group.name, file, &text) &&
		   strtol((char *)text.data, NULL, 10) == COMMITTED;
	buf_fini(&text);
	return is_equal;
}

/* Returns the producer's size before the write, or an error. */
static int64_t ship(struct bin *bin, struct fleet_broker *b, bool writes)
{
	struct program *p = bin->p;
	int64_t size;

	if (!is_current(b, &bin->topic) ||
	    program_open(p, b, bin->topic.name, "producers/p@0", writes ? O_WRONLY : O_RDONLY))
		return -ENOTCONN;
	size = program_size(p);
	MUST(p, size <= (int64_t)bin->len);
	if (writes && size >= 0 && size < (int64_t)bin->len)
		program_write_at(p, bin->text + size, bin->len - (size_t)size, (uint64_t)size);
	program_close(p);
	return size;
}

static void append(struct bin *bin)
{
	for (unsigned i = 0; i < LINES_PER_LIFE; i++) {
		snprintf(bin->text + bin->len, sizeof(bin->text) - bin->len, "%0*zu\n",
			 (int)LINE_LEN - 1, bin->len);
		bin->len += LINE_LEN;
	}
	MIX_AWAIT(bin->p, ship(bin, pick_mount(bin), true) == (int64_t)bin->len);
	/* The size can include records that are not committed yet. */
	MIX_AWAIT(bin->p, ship(bin, pick_mount(bin), true) >= 0 && has_records(bin, bin->p->b));
}

/* A mount may lag or be down, but lost state never comes back. */
static void check_contents(struct bin *bin, struct fleet_broker *b)
{
	MIX_AWAIT(bin->p, has_records(bin, b));
	MIX_AWAIT(bin->p, ship(bin, b, false) == (int64_t)bin->len);
	MIX_AWAIT(bin->p, has_offset(bin, b));
}

/* ---- Files that were opened before a deletion ---- */

struct old_file {
	struct fleet_broker *b;
	struct open_file file;
};

static struct old_file open_old(struct bin *bin, struct fleet_broker *b)
{
	MIX_AWAIT(bin->p, is_current(b, &bin->topic) &&
				  !program_open(bin->p, b, bin->topic.name, "0", O_RDWR));
	return (struct old_file){ b, program_put_aside(bin->p) };
}

static void check_and_close(struct bin *bin, const struct old_file *old)
{
	struct program *p = bin->p;

	p->b = old->b;
	program_take_up(p, &old->file);
	if (is_current(old->b, &bin->topic))
		MUST(p, program_read(p, 0) < 0 && program_write(p, "late\n", 5) < 0);
	program_close(p);
}

/* ---- Changes ---- */

static struct item create(struct bin *bin, enum kind kind, const char *name)
{
	struct item it = { .kind = kind };
	struct program *p = bin->p;
	const uint8_t *id;

	snprintf(it.name, sizeof(it.name), "%s", name);
	MIX_AWAIT(p, (program_make(p, pick_mount(bin), dirs[kind], name),
		      id = find_id(newest(p), kind, name)));
	memcpy(it.id, id, 16);
	return it;
}

static void new_name(char ret[NAME_LEN])
{
	snprintf(ret, NAME_LEN, PREFIX "%u", mix_now()->bin_cnt++);
}

static void fill(struct bin *bin)
{
	struct program *p = bin->p;
	char name[NAME_LEN], line[40];

	new_name(name);
	bin->topic = create(bin, TOPIC, name);
	bin->group = create(bin, GROUP, name);
	MIX_AWAIT(p, !tell(bin, NODE_TOPICS, name, "config",
			   mix_has(MIX_TIERING) ? SETTING SIMTIER_SETTINGS : SETTING));
	append(bin);
	snprintf(line, sizeof(line), "%s 0 %d\n", name, COMMITTED);
	MIX_AWAIT(p, !tell(bin, NODE_GROUPS, name, "commit", line));
}

/* Returns whether the item has changed, which it must have if the call has succeeded. */
static bool has_changed(struct program *p, struct item *it, int result)
{
	bool is_changed = refresh(p, it);

	MUST(p, is_changed || result);
	return is_changed;
}

/* A mount that lags can still give the name to an older item. */
static int try_delete(struct bin *bin, const struct item *it)
{
	struct fleet_broker *b = pick_mount(bin);

	return is_current(b, it) ? program_remove(bin->p, b, dirs[it->kind], it->name) : -EAGAIN;
}

static void move_to_trash(struct bin *bin, struct item *it)
{
	MIX_AWAIT(bin->p, has_changed(bin->p, it, try_delete(bin, it)));
}

static int try_restore(struct bin *bin, const struct item *it, bool renames)
{
	char name[NAME_LEN] = "", line[100];

	if (renames || find_id(newest(bin->p), it->kind, it->name))
		new_name(name);
	snprintf(line, sizeof(line), "restore %s %s\n", it->entry, name);
	return tell(bin, NODE_CLUSTER, "", "control", line);
}

static void restore(struct bin *bin, struct item *it, bool renames)
{
	MIX_AWAIT(bin->p, has_changed(bin->p, it, try_restore(bin, it, renames)));
}

static void purge(struct bin *bin, struct item *it)
{
	char line[100];

	if (!it->is_gone && !*it->entry)
		move_to_trash(bin, it);
	snprintf(line, sizeof(line), "purge %s\n", it->entry);
	MIX_AWAIT(bin->p, it->is_gone || has_changed(bin->p, it,
						     tell(bin, NODE_CLUSTER, "", "control", line)));
	MUST(bin->p, it->is_gone);
}

/* Creates another topic with the name, which must not get the records of the deleted one. */
static struct item recreate(struct bin *bin, const char *name)
{
	struct item other = create(bin, TOPIC, name);
	struct fleet_broker *b = pick_mount(bin);
	struct buf text = { 0 };

	if (is_current(b, &other) && load(bin->p, b, NODE_TOPICS, name, "0", &text))
		MUST(bin->p, !text.len);
	buf_fini(&text);
	return other;
}

/* Whether the topic was purged early, which only a full disk may cause. */
static bool is_evicted(struct bin *bin)
{
	struct simcluster *c = bin->p->c;
	bool was_full = false;

	MUST(bin->p, !refresh(bin->p, &bin->topic) || bin->topic.is_gone);
	for (unsigned i = 0; i < c->cnt; i++)
		was_full |= c->full_until_us[i] > bin->deleted_us;
	MUST(bin->p, !bin->topic.is_gone || was_full);
	return bin->topic.is_gone;
}

/* Deletes and restores. Returns false if the topic was evicted. */
static bool live_again(struct bin *bin)
{
	struct program *p = bin->p;
	struct old_file old = open_old(bin, pick_mount(bin));
	uint64_t group_turn = program_rnd(p, 4), recreates = program_rnd(p, 3);
	struct item other = { .is_gone = true };

	bin->deleted_us = p->c->fleet.now_us;
	if (group_turn == 0)
		move_to_trash(bin, &bin->group);
	move_to_trash(bin, &bin->topic);
	if (group_turn == 1)
		move_to_trash(bin, &bin->group);
	if (recreates)
		other = recreate(bin, bin->topic.name);
	if (recreates == 1)
		move_to_trash(bin, &other);
	MIX_AWAIT(p, is_evicted(bin) || has_records(bin, pick_mount(bin)));
	if (!is_evicted(bin))
		restore(bin, &bin->topic, !program_rnd(p, 3));
	check_and_close(bin, &old);
	purge(bin, &other);
	if (is_evicted(bin))
		return false;
	if (group_turn <= 1)
		restore(bin, &bin->group, program_rnd(p, 2));
	MUST(p, !bin->group.is_gone);
	check_contents(bin, pick_mount(bin));
	mix_count(MIX_TRASH);
	return true;
}

void mix_trasher(struct program *p)
{
	while (!mix_now()->is_calm) {
		struct bin bin = { .p = p };

		fill(&bin);
		for (uint64_t n = 1 + program_rnd(p, LIVES_MAX - 1); n && live_again(&bin); n--)
			append(&bin);
		/* The last topic stays for the checks of the objects and disks. */
		if (mix_now()->is_calm && !bin.topic.is_gone)
			return;
		purge(&bin, &bin.topic);
		purge(&bin, &bin.group);
	}
}

/* ---- A snapshot of the metadata ---- */

/* Each call is a command only if it changes the mode. */
static void filler(struct program *p)
{
	for (unsigned i = 0; i < FILLER_CNT / FILLER_PROGRAMS; i++)
		MUST(p, !program_chmod(p, &p->c->fleet.v[p->number], MIX_QUEUE ".dlq",
				       0700 + 2 * p->idx + i % 2));
}

static void outrun_log(struct program *p, unsigned mount)
{
	struct program *fillers[FILLER_PROGRAMS];

	for (unsigned i = 0; i < FILLER_PROGRAMS; i++)
		fillers[i] = simcluster_program(p->c, filler, mount);
	for (unsigned i = 0; i < FILLER_PROGRAMS; i++)
		MIX_AWAIT(p, fillers[i]->is_done);
}

/* The first topic is restored under another name, and a new topic takes its name. The second one
 * gets its name back from a successor. The third one is purged. */
static void change_unseen(struct bin bins[3])
{
	struct item other;

	for (unsigned i = 0; i < 3; i++) {
		move_to_trash(&bins[i], &bins[i].group);
		move_to_trash(&bins[i], &bins[i].topic);
		other = recreate(&bins[i], bins[i].topic.name);
		if (i == 1)
			move_to_trash(&bins[i], &other);
		if (i == 2)
			break;
		restore(&bins[i], &bins[i].topic, false);
		restore(&bins[i], &bins[i].group, !i);
		append(&bins[i]);
	}
	purge(&bins[2], &bins[2].topic);
}

void mix_trash_snapshot(struct program *p)
{
	struct simcluster *c = p->c;
	unsigned away = (unsigned)program_rnd(p, c->cnt), before = c->seen.snapshots;
	bool is_killed = c->seed % 3 == 1;
	struct old_file old[3];
	struct bin bins[3];

	for (unsigned i = 0; i < 3; i++) {
		bins[i] = (struct bin){ .p = p, .avoided = &c->fleet.v[away] };
		fill(&bins[i]);
		old[i] = open_old(&bins[i], &c->fleet.v[away]);
	}
	if (is_killed)
		simcluster_kill(c, away, false);
	else
		script_isolate(c, away, true);
	MIX_AWAIT(p, !c->known.incarnations[away]);
	change_unseen(bins);
	outrun_log(p, (away + 1) % c->cnt);
	if (is_killed)
		script_start(p, away);
	else
		script_isolate(c, away, false);
	MIX_AWAIT(p, simcluster_is_whole(c));
	MUST(p, c->seen.snapshots > before);
	for (unsigned i = 0; i < 3; i++)
		check_and_close(&bins[i], &old[i]);
	for (unsigned i = 0; i < 2; i++)
		check_contents(&bins[i], &c->fleet.v[away]);
}

/* ---- The end ---- */

struct directory {
	struct disk *disk;
	const char *name;
};

/* Returns nonzero for a segment's file that may have records. */
static int has_data(void *ctx, const char *file)
{
	const struct directory *dir = ctx;
	struct disk_stat st;
	char path[200];

	snprintf(path, sizeof(path), "%s/%s", dir->name, file);
	return strstr(file, ".data") && (disk_stat(dir->disk, path, &st) || st.size) ? -EEXIST : 0;
}

/* Returns nonzero for a directory of a topic that no longer exists. */
static int is_left_over(void *ctx, const char *dir)
{
	struct host *host = ctx;
	char home[NAME_LEN + 20], warning[NAME_LEN + 100];
	uint32_t partition = 0;
	uint8_t id[16];

	snprintf(home, sizeof(home), "%.*s", (int)strcspn(dir, "-"), dir);
	if (strncmp(dir, PREFIX, strlen(PREFIX)) != 0)
		return 0;
	/* The broker keeps an empty directory whose topic ID was lost in a power failure. */
	if (!strchr(dir + strlen(home), '.') &&
	    (metadata_find_home(script_metadata(simcluster_now()), home) ||
	     (files_get_owner(host->store->disk, dir, id, &partition) == -ENOENT &&
	      !disk_list(host->disk, dir, has_data, &(struct directory){ host->disk, dir }))))
		return 0;
	/* If such a directory has values, the broker must have reported it. */
	snprintf(warning, sizeof(warning),
		 "broker %u  WARN %s: this directory belongs to no partition", host->options->node,
		 dir);
	if (files_get_owner(host->store->disk, dir, id, &partition) == -ENOENT &&
	    script_saw(simcluster_now(), warning))
		return 0;
	simcluster_note(simcluster_now(), "trash", "the directory %s remains", dir);
	return -EEXIST;
}

void mix_empty_trash(struct program *p)
{
	MUST(p, !program_administer(p, "control", "purge all\n"));
	MUST(p, !metadata_trash_cnt(newest(p)));
	for (unsigned i = 0; i < p->c->cnt; i++) {
		struct host *host = p->c->fleet.v[i].m.fs->host;

		MIX_AWAIT(p, !disk_list(host->disk, ".", is_left_over, host));
	}
}
