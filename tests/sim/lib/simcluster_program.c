#include "tests/sim/lib/simcluster.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>

#define LINES_MAX 12U /* per write */

/* ---- A second file ---- */

struct open_file program_put_aside(const struct program *p)
{
	struct open_file f = { p->file, p->fh, p->flags, p->life, "" };

	memcpy(f.path, p->path, sizeof(f.path));
	return f;
}

void program_take_up(struct program *p, const struct open_file *f)
{
	p->file = f->file;
	p->fh = f->fh;
	p->flags = f->flags;
	p->life = f->life;
	p->due_cnt = 0;
	memcpy(p->path, f->path, sizeof(p->path));
}

int program_look(struct program *p, uint64_t dir, const char *path, uint64_t pos, char *ret,
		 size_t len)
{
	struct open_file own = program_put_aside(p);
	int r = p->b->lives == own.life ? program_open_at(p, p->b, dir, path, O_RDONLY) : -ENOTCONN;

	*ret = '\0';
	if (!r) {
		r = program_read(p, pos);
		if (r > 0)
			snprintf(ret, len, "%.*s", r, (const char *)p->data);
		program_close(p);
	}
	program_take_up(p, &own);
	return MIN(r, 0);
}

int program_tell(struct program *p, uint64_t dir, const char *path, const char *text)
{
	struct open_file own = program_put_aside(p);
	int r = p->b->lives == own.life ? program_open_at(p, p->b, dir, path, O_WRONLY) : -ENOTCONN;

	if (!r) {
		r = program_write(p, text, strlen(text));
		program_close(p);
	}
	program_take_up(p, &own);
	return r;
}

int program_administer(struct program *p, const char *file, const char *text)
{
	struct fleet_broker *b = program_mount(p);
	int r = b ? program_open_at(p, b, NODE_CLUSTER, file, O_WRONLY) : -ENOTCONN;

	if (r)
		return r;
	r = program_write(p, text, strlen(text));
	program_close(p);
	return r;
}

/* ---- Writers and readers ---- */

/* Whether the open file has the line at or after record `from`. A read error counts as true. */
static bool has_line(struct program *p, unsigned from, const char *line)
{
	uint64_t pos = (uint64_t)from * CLUSTER_LINE;
	int len;

	while ((len = program_read(p, pos)) > 0) {
		if (memmem(p->data, (size_t)len, line, CLUSTER_LINE))
			return true;
		pos += (uint64_t)len;
	}
	return len < 0;
}

/* Checks that an acknowledged record is visible on the mount of an in-sync replica. */
static void check_written(struct program *p, unsigned topic, unsigned from, unsigned number)
{
	struct fleet_broker *b = program_mount(p);
	uint32_t version, later;
	char line[CLUSTER_LINE + 1];
	bool found, is_whole;

	if (p->c->is_dark || !b || !simcluster_is_insync(p->c, topic, b, &version) ||
	    program_open(p, b, simcluster_topic(topic), "0", O_RDONLY))
		return;
	snprintf(line, sizeof(line), "%02u %05u\n", p->number, number);
	found = has_line(p, from, line);
	is_whole = simcluster_shows_whole_log(b, topic, true);
	program_close(p);
	if (found)
		return;
	/*
	 * The broker may have left the ISR, and the change has not spread yet. Or it may not show
	 * all its records, because it has no quorum or too few replicas remain to commit.
	 */
	program_sleep(p, 2000000);
	if (simcluster_shows_whole_log(b, topic, is_whole) && !p->c->is_dark &&
	    simcluster_is_insync(p->c, topic, b, &later) && later == version)
		simcluster_fail(p->c, "%.*s was acknowledged, and is not on mount %u",
				CLUSTER_LINE - 1, line, b->idx + 1);
}

bool simcluster_write(struct program *p, unsigned topic, unsigned number, unsigned cnt)
{
	struct writing *w = &p->c->writings[p->number][number];
	char text[LINES_MAX * CLUSTER_LINE + 1] = "";
	int r;

	ASSERT(number + cnt <= CLUSTER_NUMBERS && cnt <= LINES_MAX);
	for (unsigned i = 0; i < cnt; i++) {
		w[i] = (struct writing){ .told = TOLD_ASKED,
					 .topic = (uint8_t)topic,
					 .broker = (uint8_t)p->b->idx,
					 .life = (uint16_t)p->life };
		snprintf(text + (size_t)i * CLUSTER_LINE, CLUSTER_LINE + 1, "%02u %05u\n",
			 p->number, number + i);
	}
	r = program_write(p, text, (size_t)cnt * CLUSTER_LINE);
	for (unsigned i = 0; i < cnt && (!r || r == -EROFS || r == -ENOSPC); i++)
		w[i].told = r ? TOLD_REFUSED : TOLD_WRITTEN;
	p->c->seen.refused += r == -EROFS;
	p->c->seen.no_room += r == -ENOSPC;
	p->c->seen.written += !r;
	return r != -ENOTCONN;
}

/* The mount that acknowledged a record shows it, whatever the state of its own replica. */
static void check_own_write(struct program *p, unsigned topic, unsigned from, unsigned number)
{
	char line[CLUSTER_LINE + 1];
	bool found;

	if (p->c->is_dark || p->b->lives != p->life ||
	    program_open(p, p->b, simcluster_topic(topic), "0", O_RDONLY))
		return;
	snprintf(line, sizeof(line), "%02u %05u\n", p->number, number);
	found = has_line(p, from, line);
	program_close(p);
	if (!found && !p->c->is_dark)
		simcluster_fail(p->c, "mount %u hides %.*s, which it acknowledged", p->b->idx + 1,
				CLUSTER_LINE - 1, line);
}

/* Like simcluster_write(), but sometimes also checks that the records are visible. */
static bool write_some(struct program *p, unsigned topic, unsigned number, unsigned cnt)
{
	const struct writing *w = &p->c->writings[p->number][number];
	unsigned from = p->c->parts[topic].cnt;
	bool is_open = simcluster_write(p, topic, number, cnt);

	if (!is_open || w->told != TOLD_WRITTEN || program_rnd(p, 4))
		return is_open;
	program_close(p);
	check_own_write(p, topic, from, number + cnt - 1);
	check_written(p, topic, from, number + cnt - 1);
	return false;
}

/* Calls fsync. If that succeeds, this writer's acknowledged records must survive any fault. */
static void sync_all(struct program *p, unsigned topic, unsigned end)
{
	if (program_fsync(p))
		return;
	for (unsigned n = 1; n < end; n++) {
		struct writing *w = &p->c->writings[p->number][n];

		if (w->topic == topic && w->told == TOLD_WRITTEN)
			w->told = TOLD_SYNCED;
	}
}

void simcluster_writer(struct program *p)
{
	unsigned number = 1;

	while (!p->c->stops) {
		unsigned topic = (unsigned)program_rnd(p, CLUSTER_TOPICS);
		struct fleet_broker *b = program_mount(p);
		bool is_open;

		program_sleep(p, 1000 + (int64_t)program_rnd(p, 50000));
		if (!b || program_open(p, b, simcluster_topic(topic), "0", O_WRONLY))
			continue;
		for (is_open = true; is_open && program_rnd(p, 6) && !p->c->stops;) {
			unsigned cnt =
				program_rnd(p, 5) ? 1 : 1 + (unsigned)program_rnd(p, LINES_MAX);

			is_open = write_some(p, topic, number, cnt);
			number += cnt;
			program_sleep(p, (int64_t)program_rnd(p, 20000));
		}
		if (is_open && !program_rnd(p, 4))
			sync_all(p, topic, number);
		if (is_open)
			program_close(p);
	}
}

void simcluster_spender(struct program *p)
{
	unsigned number = 0;

	while (!p->c->stops) {
		struct fleet_broker *b = program_mount(p);
		char text[400];
		int r = 0;

		program_sleep(p, (int64_t)program_rnd(p, 100000));
		if (!b || program_open(p, b, simcluster_topic(CLUSTER_SHORT), "0", O_WRONLY))
			continue;
		for (unsigned n = 0; n < 4 && !r; n++) {
			int len = snprintf(text, sizeof(text), "%0300u\n", number++);

			r = program_write(p, text, (size_t)len);
		}
		program_close(p);
	}
}

void simcluster_read(struct program *p, unsigned topic, unsigned from)
{
	uint64_t pos = (uint64_t)from * CLUSTER_LINE;
	int len;

	while ((len = program_read(p, pos)) > 0) {
		simcluster_on_read(p, topic, pos, (size_t)len);
		pos += (uint64_t)len;
	}
}

void simcluster_reader(struct program *p)
{
	while (!p->c->stops) {
		unsigned topic = (unsigned)program_rnd(p, CLUSTER_TOPICS);
		struct fleet_broker *b = program_mount(p);
		int64_t size;

		program_sleep(p, (int64_t)program_rnd(p, 60000));
		if (!b || program_open(p, b, simcluster_topic(topic), "0", O_RDONLY))
			continue;
		size = program_size(p);
		if (size >= 0) {
			unsigned cnt = MIN(p->c->parts[topic].cnt, (unsigned)(size / CLUSTER_LINE));

			simcluster_on_size(p, topic, size);
			simcluster_read(p, topic, (unsigned)program_rnd(p, cnt + 1));
		}
		program_close(p);
	}
}

/* Follows the partition until the mount is gone or turns out to lag behind another mount. */
static void follow(struct program *p, unsigned topic, unsigned from)
{
	uint64_t given = 0;
	int len;

	while (!p->c->stops && (len = program_read(p, given)) > 0) {
		simcluster_on_read(p, topic, (uint64_t)from * CLUSTER_LINE + given, (size_t)len);
		given += (uint64_t)len;
	}
}

void simcluster_follower(struct program *p)
{
	while (!p->c->stops) {
		unsigned topic = (unsigned)program_rnd(p, CLUSTER_TOPICS);
		unsigned from = (unsigned)program_rnd(p, p->c->parts[topic].cnt + 1);
		struct fleet_broker *b = program_mount(p);
		char name[20];

		program_sleep(p, (int64_t)program_rnd(p, 60000));
		snprintf(name, sizeof(name), "0@%u", from);
		if (!b || program_open(p, b, simcluster_topic(topic), name, O_RDONLY))
			continue;
		follow(p, topic, from);
		program_close(p);
	}
}

void simcluster_waker(struct program *p)
{
	for (unsigned topic = 0; topic < CLUSTER_TOPICS; topic++) {
		struct fleet_broker *b = program_mount(p);

		while (!b) {
			program_sleep(p, 10000);
			b = program_mount(p);
		}
		if (program_open(p, b, simcluster_topic(topic), "0", O_WRONLY))
			simcluster_fail(p->c, "%s cannot be opened", simcluster_topic(topic));
		if (write_some(p, topic, topic + 1, 1))
			program_close(p);
		if (p->c->writings[p->number][topic + 1].told != TOLD_WRITTEN)
			simcluster_fail(p->c, "%s takes no record", simcluster_topic(topic));
	}
}

/* ---- Creating and deleting topics ---- */

/* Checks that an acknowledged change is in effect on every live mount. */
static void check_changed(struct program *p, const char *name, unsigned partitions)
{
	struct simcluster *c = p->c;

	for (unsigned i = 0; i < c->cnt; i++) {
		struct fleet_broker *b = &c->fleet.v[i];
		const struct metadata *md = simcluster_metadata_of(b);
		const struct metadata_topic *t = md ? metadata_find_topic(md, name) : NULL;
		uint64_t incarnation = c->known.incarnations[i];
		unsigned life = b->lives, has = t ? t->partition_cnt : 0;

		if (!simcluster_is_live(c, b) || has == partitions)
			continue;
		/* The broker's session may have ended, and the change has not spread yet. */
		program_sleep(p, 3000000);
		if (b->is_up && b->lives == life && c->known.incarnations[i] == incarnation)
			simcluster_fail(c, "topic %s has %u partitions, and %u on mount %u", name,
					partitions, has, i + 1);
		return;
	}
}

static bool grow(struct program *p, const char *name)
{
	struct fleet_broker *b = program_mount(p);

	return b && !program_config(p, b, name, "num.partitions=2\n");
}

/* Tries a chmod, which must fail while any broker runs the previous version. */
static void permit(struct program *p, const char *name)
{
	struct fleet_broker *b = program_mount(p);
	int r = b ? program_chmod(p, b, name, 0700) : -ENOTCONN;

	p->c->seen.held_back += r == -EOPNOTSUPP;
	p->c->seen.permitted += !r;
	if (!r && p->c->has_older)
		simcluster_fail(p->c, "a broker is given what it does not know");
}

/*
 * Creates or removes a transactional ID. One broker owns the IDs, and it may crash or be replaced
 * before it responds. A broker without a session may still believe that it is the owner.
 */
static int change_id(struct program *p, const char *name, bool is_there)
{
	struct fleet_broker *b = program_mount(p);
	bool is_live = b && simcluster_is_live(p->c, b);
	int r = !b	   ? -ENOTCONN
		: is_there ? program_remove(p, b, NODE_TRANSACTIONS, name)
			   : program_make(p, b, NODE_TRANSACTIONS, name);

	if ((r == -ENOENT || r == -EEXIST) && is_live && simcluster_is_live(p->c, b))
		simcluster_fail(p->c, "the id %s is %s", name, is_there ? "not there" : "there");
	return r;
}

static void make_and_remove_id(struct program *p, unsigned number)
{
	char name[20];

	snprintf(name, sizeof(name), "id%u-%u", p->number, number);
	if (!change_id(p, name, false))
		(void)change_id(p, name, true);
}

void simcluster_administrator(struct program *p)
{
	bool is_there = false;
	unsigned number = 0, id = 0;
	char name[20];

	while (!p->c->stops) {
		struct fleet_broker *b;
		bool is_live;
		int r;

		program_sleep(p, (int64_t)program_rnd(p, 300000));
		if (!program_rnd(p, 2))
			make_and_remove_id(p, id++);
		b = program_mount(p);
		if (!b)
			continue;
		is_live = simcluster_is_live(p->c, b);
		snprintf(name, sizeof(name), "x%u-%u", p->number, number);
		r = is_there ? program_rmdir(p, b, name) : program_mkdir(p, b, name);
		/* A broker without a session may have stale metadata. */
		if ((r == -ENOENT || r == -EEXIST) && is_live && simcluster_is_live(p->c, b))
			simcluster_fail(p->c, "topic %s is %s", name,
					is_there ? "there" : "not there");
		if (r) {
			/* The outcome is unknown, and may not be decided yet. */
			number++;
			is_there = false;
			continue;
		}
		is_there = !is_there;
		check_changed(p, name, is_there);
		if (is_there && !program_rnd(p, 2))
			permit(p, name);
		if (is_there && !program_rnd(p, 2) && grow(p, name))
			check_changed(p, name, 2);
	}
}
