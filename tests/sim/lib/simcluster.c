#include "tests/sim/kafka/simtransact.h"
#include "tests/sim/lib/simshippers.h"
#include "tests/sim/lib/simworkers.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fuse.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

/* Bytes of the history that are printed on a failure. */
#define SHOWN_LEN 12000
/* How long a broker may take to notice that its disk has space again. */
#define ROOM_AGAIN_US 1000000

/* ---- History ---- */

static struct simcluster *cluster_now;

struct simcluster *simcluster_now(void)
{
	return cluster_now;
}

void simcluster_use(struct simcluster *c)
{
	cluster_now = c;
	simnet_use(c->fleet.net);
}

static void note(struct simcluster *c, const char *who, const char *text)
{
	int64_t us = c->fleet.now_us;
	size_t from = c->history.len;

	buf_printf(&c->history, "%4lld.%06lld %-9s %s\n", (long long)(us / 1000000),
		   (long long)(us % 1000000), who, text);
	if (c->prints)
		fwrite(c->history.data + from, 1, c->history.len - from, stdout);
}

void simcluster_note(struct simcluster *c, const char *who, const char *fmt, ...)
{
	char text[600];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	note(c, who, text);
}

[[noreturn]] void simcluster_fail(struct simcluster *c, const char *fmt, ...)
{
	size_t from = c->history.len > SHOWN_LEN ? c->history.len - SHOWN_LEN : 0;
	va_list ap;

	if (!c->prints)
		printf("%.*s", (int)(c->history.len - from), c->history.data + from);
	simcluster_describe(c);
	printf("seed %llu: ", (unsigned long long)c->seed);
	va_start(ap, fmt);
	vprintf(fmt, ap);
	va_end(ap);
	printf("\n");
	fflush(stdout);
	abort();
}

/* Replaces log_event() at link time, so that log lines go to the history instead of a file. */
void __wrap_log_event(struct log_site *site, enum log_level level, const char *object, int err,
		      const char *fmt, ...) PRINTF_LIKE(5, 6);

void __wrap_log_event(struct log_site *site, enum log_level level, const char *object, int err,
		      const char *fmt, ...)
{
	static const char *const levels[] = { "DEBUG", "INFO", "WARN", "ERROR" };
	struct simcluster *c = cluster_now;
	char text[600], line[800], who[20];
	va_list ap;

	(void)site;
	if (!c || !c->fleet.running || c->fleet.running->is_dead || simmount_is_gone())
		return;
	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	snprintf(line, sizeof(line), "%s %s: %s%s%s", levels[level], object, text, err ? ": " : "",
		 err ? log_errno_name(err) : "");
	snprintf(who, sizeof(who), "broker %u", c->fleet.running->idx + 1);
	note(c, who, line);
	simcluster_on_log(c, level, line);
}

/* ---- Requests ---- */

static bool is_there(const struct program *p)
{
	return p->b->is_up && p->b->lives == p->life && !p->b->is_dead;
}

static int ask(struct program *p, uint32_t op, uint64_t node, const void *body, size_t body_len,
	       const void *more, size_t more_len)
{
	p->op = op;
	p->node = node;
	p->body = body;
	p->body_len = body_len;
	p->more = more;
	p->more_len = more_len;
	p->asking = ASKING_ASKED;
	p->is_interrupted = false;
	p->asked_us = p->c->fleet.now_us;
	p->due_us = INT64_MAX;
	if (is_there(p))
		fleet_wake(p->b);
	co_leave(p->co);
	ASSERT(p->asking == ASKING_ANSWERED);
	p->asking = ASKING_NOTHING;
	return p->err;
}

static void answer(struct program *p, int err, const void *data, size_t len)
{
	ASSERT(len <= sizeof(p->data));
	p->asking = ASKING_ANSWERED;
	p->answer = ++p->c->answer_cnt;
	p->err = err;
	p->len = len;
	memcpy(p->data, data, len);
	p->due_us = 0;
}

static bool interrupt(struct fleet_broker *b, struct program *p)
{
	struct fuse_interrupt_in in = { .unique = p->unique };

	if (!p->is_interrupted || p->asking != ASKING_SENT || p->b != b || p->life != b->lives)
		return false;
	p->is_interrupted = false;
	simmount_send(&b->m, FUSE_INTERRUPT, 0, &in, sizeof(in), "", 0);
	return true;
}

static bool next(void *ctx)
{
	struct fleet_broker *b = ctx;
	struct simcluster *c = CONTAINER_OF(b->fleet, struct simcluster, fleet);
	unsigned first = (unsigned)fleet_rnd(b->fleet, MAX(c->program_cnt, 1));

	simsockets_serve(c, b);
	for (unsigned i = 0; i < c->program_cnt; i++) {
		struct program *p = &c->programs[(first + i) % c->program_cnt];

		if (interrupt(b, p))
			return true;
		if (p->asking != ASKING_ASKED || p->b != b || p->life != b->lives)
			continue;
		p->asking = ASKING_SENT;
		p->unique = b->m.unique + 1;
		b->m.pid = 1000 + p->idx;
		b->m.uid = p->uid;
		simmount_send(&b->m, p->op, p->node, p->body, p->body_len, p->more, p->more_len);
		return true;
	}
	return false;
}

static void answered(void *ctx, uint64_t unique, int err, const void *data, size_t len)
{
	struct fleet_broker *b = ctx;
	struct simcluster *c = CONTAINER_OF(b->fleet, struct simcluster, fleet);

	simcluster_on_response(c, b);
	for (unsigned i = 0; i < c->program_cnt; i++) {
		struct program *p = &c->programs[i];

		if (p->asking == ASKING_SENT && p->b == b && p->unique == unique)
			answer(p, err, data, len);
	}
}

/* ---- System calls ---- */

void program_sleep(struct program *p, int64_t us)
{
	p->due_us = p->c->fleet.now_us + us;
	co_leave(p->co);
}

uint64_t program_rnd(struct program *p, uint64_t n)
{
	return fleet_rnd(&p->c->fleet, n);
}

struct fleet_broker *program_mount(struct program *p)
{
	struct simcluster *c = p->c;
	unsigned first = (unsigned)program_rnd(p, c->cnt);

	for (unsigned i = 0; i < c->cnt; i++) {
		struct fleet_broker *b = &c->fleet.v[(first + i) % c->cnt];

		if (b->is_up && b->is_mounted)
			return b;
	}
	return NULL;
}

static void use(struct program *p, struct fleet_broker *b)
{
	p->b = b;
	p->life = b->lives;
}

static void say(struct program *p, int r, const char *fmt, ...) PRINTF_LIKE(3, 4);

static void say(struct program *p, int r, const char *fmt, ...)
{
	char text[200], who[20];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	snprintf(who, sizeof(who), "p%u on %u", p->idx, p->b->idx + 1);
	if (r < 0)
		simcluster_note(p->c, who, "%s = %s", text, log_errno_name(r));
	else
		simcluster_note(p->c, who, "%s = %d", text, r);
}

int program_make(struct program *p, struct fleet_broker *b, uint64_t dir, const char *name)
{
	struct fuse_mkdir_in in = { .mode = 0755 };
	int r;

	use(p, b);
	say(p, 0, "mkdir %s ...", name);
	r = ask(p, FUSE_MKDIR, dir, &in, sizeof(in), name, strlen(name) + 1);
	say(p, r, "mkdir %s", name);
	return r;
}

int program_mkdir(struct program *p, struct fleet_broker *b, const char *name)
{
	return program_make(p, b, NODE_TOPICS, name);
}

int program_remove(struct program *p, struct fleet_broker *b, uint64_t dir, const char *name)
{
	int r;

	use(p, b);
	say(p, 0, "rmdir %s ...", name);
	r = ask(p, FUSE_RMDIR, dir, name, strlen(name) + 1, "", 0);
	say(p, r, "rmdir %s", name);
	return r;
}

int program_rmdir(struct program *p, struct fleet_broker *b, const char *name)
{
	return program_remove(p, b, NODE_TOPICS, name);
}

static int look_up(struct program *p, uint64_t dir, const char *name, uint64_t *ret)
{
	int r = ask(p, FUSE_LOOKUP, dir, name, strlen(name) + 1, "", 0);

	if (!r)
		memcpy(ret, p->data + offsetof(struct fuse_entry_out, nodeid), sizeof(*ret));
	return r;
}

int program_chmod(struct program *p, struct fleet_broker *b, const char *topic, unsigned mode)
{
	struct fuse_setattr_in in = { .valid = FATTR_MODE, .mode = mode };
	int r;

	use(p, b);
	r = look_up(p, NODE_TOPICS, topic, &p->dir);
	return r ? r : ask(p, FUSE_SETATTR, p->dir, &in, sizeof(in), "", 0);
}

int program_open_at(struct program *p, struct fleet_broker *b, uint64_t dir, const char *path,
		    int flags)
{
	struct fuse_open_in in = { .flags = (uint32_t)flags };
	char name[sizeof(p->path)];
	int r = 0;

	use(p, b);
	p->file = dir;
	p->flags = flags;
	snprintf(p->path, sizeof(p->path), "%s", path);
	simcluster_on_open(p);
	for (const char *at = path; !r && *at; at += strspn(at, "/")) {
		size_t len = strcspn(at, "/");

		snprintf(name, sizeof(name), "%.*s", (int)len, at);
		r = look_up(p, p->file, name, &p->file);
		at += len;
	}
	if (!r)
		r = ask(p, FUSE_OPEN, p->file, &in, sizeof(in), "", 0);
	if (!r)
		memcpy(&p->fh, p->data + offsetof(struct fuse_open_out, fh), sizeof(p->fh));
	if (r)
		say(p, r, "open %s", path);
	return r;
}

int program_open(struct program *p, struct fleet_broker *b, const char *topic, const char *name,
		 int flags)
{
	char path[sizeof(p->path)];

	snprintf(path, sizeof(path), "%s/%s", topic, name);
	return program_open_at(p, b, NODE_TOPICS, path, flags);
}

static int put(struct program *p, const char *text, size_t len, uint64_t pos)
{
	struct fuse_write_in in = {
		.fh = p->fh, .offset = pos, .size = (uint32_t)len, .flags = O_WRONLY
	};
	int r, shown = (int)MIN(strcspn(text, "\n"), 40);

	say(p, 0, "write %s %.*s ...", p->path, shown, text);
	r = ask(p, FUSE_WRITE, p->file, &in, sizeof(in), text, len);
	say(p, r, "write %s %.*s", p->path, shown, text);
	return r;
}

int program_write(struct program *p, const char *text, size_t len)
{
	return put(p, text, len, 0);
}

int program_write_at(struct program *p, const char *text, size_t len, uint64_t pos)
{
	struct fuse_write_out out;
	int r = put(p, text, len, pos);

	if (r)
		return r;
	memcpy(&out, p->data, sizeof(out));
	return (int)out.size;
}

int program_config(struct program *p, struct fleet_broker *b, const char *topic, const char *text)
{
	int r = program_open(p, b, topic, "config", O_WRONLY);

	if (r)
		return r;
	r = program_write(p, text, strlen(text));
	program_close(p);
	return r;
}

int program_fsync(struct program *p)
{
	struct fuse_fsync_in in = { .fh = p->fh };
	int r = ask(p, FUSE_FSYNC, p->file, &in, sizeof(in), "", 0);

	say(p, r, "fsync %s", p->path);
	return r;
}

int program_read(struct program *p, uint64_t pos)
{
	return program_read_len(p, pos, CLUSTER_ANSWER);
}

int program_read_len(struct program *p, uint64_t pos, uint32_t len)
{
	/* Without a lock owner, the mount would treat this as a page fault, not a read(). */
	struct fuse_read_in in = { .fh = p->fh,
				   .offset = pos,
				   .size = len,
				   .read_flags = FUSE_READ_LOCKOWNER,
				   .lock_owner = 1 + p->idx,
				   .flags = (uint32_t)p->flags };
	int r = ask(p, FUSE_READ, p->file, &in, sizeof(in), "", 0);

	if (r)
		say(p, r, "read at %llu", (unsigned long long)pos);
	else if (len && !p->len)
		simcluster_on_end(p, pos);
	return r ? r : (int)p->len;
}

int64_t program_size(struct program *p)
{
	struct fuse_getattr_in in = { 0 };
	int r = ask(p, FUSE_GETATTR, p->file, &in, sizeof(in), "", 0);
	uint64_t size;

	if (r)
		return r;
	memcpy(&size, p->data + offsetof(struct fuse_attr_out, attr.size), sizeof(size));
	return (int64_t)size;
}

int program_close(struct program *p)
{
	struct fuse_flush_in in = { .fh = p->fh };
	struct fuse_release_in rel = { .fh = p->fh };
	int r = ask(p, FUSE_FLUSH, p->file, &in, sizeof(in), "", 0);
	int r2 = ask(p, FUSE_RELEASE, p->file, &rel, sizeof(rel), "", 0);

	return r ? r : r2;
}

void program_interrupt(struct program *p)
{
	p->is_interrupted = true;
	fleet_wake(p->b);
}

/* ---- Time ---- */

static void run_program(void *ctx)
{
	struct program *p = ctx;

	p->fn(p);
	p->is_done = true;
	p->due_us = INT64_MAX;
}

struct program *simcluster_program(struct simcluster *c, void (*fn)(struct program *p),
				   unsigned number)
{
	struct program *p = NULL;

	for (unsigned i = 0; i < c->program_cnt && !p; i++)
		if (c->programs[i].is_done)
			p = &c->programs[i];
	if (!p) {
		p = &c->programs[c->program_cnt++];
		ASSERT(c->program_cnt <= CLUSTER_PROGRAMS);
		p->co = co_new();
		p->c = c;
		p->idx = c->program_cnt - 1;
	}
	p->fn = fn;
	p->number = number;
	p->uid = 0;
	p->is_done = false;
	p->due_us = c->fleet.now_us;
	p->asking = ASKING_NOTHING;
	co_begin(p->co, run_program, p);
	return p;
}

/* Fails the pending requests of programs whose broker is gone. */
static void look_for_orphans(struct simcluster *c)
{
	for (unsigned i = 0; i < c->program_cnt; i++) {
		struct program *p = &c->programs[i];

		if ((p->asking == ASKING_ASKED || p->asking == ASKING_SENT) && !is_there(p))
			answer(p, -ENOTCONN, "", 0);
	}
}

static void look_after_brokers(struct simcluster *c)
{
	for (unsigned i = 0; i < c->cnt; i++) {
		if (!c->is_wanted[i] || c->fleet.v[i].is_up)
			continue;
		if (c->is_told[i]) {
			simcluster_replace(c, i);
			continue;
		}
		if (!c->again_us[i] && c->full_until_us[i] > c->fleet.now_us)
			c->again_us[i] = c->fleet.now_us + ROOM_AGAIN_US;
		if (!c->again_us[i])
			simcluster_fail(c, "broker %u has ended by itself, with status %d", i + 1,
					c->fleet.v[i].status);
		if (c->again_us[i] <= c->fleet.now_us)
			simcluster_start(c, i);
	}
}

bool simcluster_run(struct simcluster *c, int64_t for_us, bool (*done)(struct simcluster *c))
{
	int64_t until_us = c->fleet.now_us + for_us;

	while (!done(c)) {
		struct program *first = NULL;
		int64_t due_us = until_us;

		look_for_orphans(c);
		look_after_brokers(c);
		for (unsigned i = 0; i < c->program_cnt; i++) {
			struct program *p = &c->programs[i];

			if (!p->is_done && p->due_us < due_us) {
				first = p;
				due_us = p->due_us;
			}
		}
		if (first && due_us <= c->fleet.now_us) {
			co_enter(first->co);
			continue;
		}
		if (fleet_step(&c->fleet, due_us))
			simcluster_check(c);
		else if (!first)
			return false;
	}
	return true;
}

/* ---- Brokers ---- */

void simcluster_start(struct simcluster *c, unsigned i)
{
	simcluster_note(c, "fault", "broker %u starts", i + 1);
	c->is_wanted[i] = true;
	c->again_us[i] = 0;
	simcluster_choose_version(c, i);
	fleet_start(&c->fleet.v[i]);
}

void simcluster_kill(struct simcluster *c, unsigned i, bool power)
{
	simcluster_note(c, "fault", "broker %u %s", i + 1, power ? "loses power" : "is killed");
	c->is_wanted[i] = false;
	c->power_cut_cnt += power;
	fleet_kill(&c->fleet.v[i], power);
}

void simcluster_end(struct simcluster *c, unsigned i)
{
	simcluster_note(c, "fault", "broker %u is ended", i + 1);
	c->is_wanted[i] = false;
	fleet_end(&c->fleet.v[i]);
}

void simcluster_wipe(struct simcluster *c, unsigned i)
{
	struct fleet_broker *b = &c->fleet.v[i];

	simcluster_note(c, "fault", "the disk of broker %u is new", i + 1);
	ASSERT(!b->is_up);
	simdisk_free(b->sim);
	b->sim = simdisk_new(fleet_rnd(&c->fleet, UINT64_MAX));
	c->has_wiped[i] = true;
}

void simcluster_flip(struct simcluster *c, unsigned i)
{
	struct simdisk *sim = c->fleet.v[i].sim;
	char path[80];
	size_t len;

	snprintf(path, sizeof(path), "%s-0/%020d.data",
		 simcluster_topic((unsigned)fleet_rnd(&c->fleet, CLUSTER_TOPICS)), 0);
	if (!simdisk_bytes(sim, path, &len) || !len)
		return;
	simdisk_flip(sim, path, (size_t)fleet_rnd(&c->fleet, len),
		     (uint8_t)(1U << fleet_rnd(&c->fleet, 8)));
	simcluster_note(c, "fault", "a bit flips in %s of broker %u", path, i + 1);
	c->is_flipped[i] = c->has_lost[i] = true;
	c->seen.flipped++;
}

void simcluster_replace(struct simcluster *c, unsigned i)
{
	simcluster_kill(c, i, true);
	simcluster_wipe(c, i);
	c->is_flipped[i] = c->is_told[i] = false;
	c->has_lost[i] = true;
	simcluster_start(c, i);
}

void simcluster_fill(struct simcluster *c, unsigned i, bool is_full)
{
	struct simdisk *sim = c->fleet.v[i].sim;
	uint64_t after = fleet_rnd(&c->fleet, 200), kind = fleet_rnd(&c->fleet, 4);

	if (!is_full && !c->full_until_us[i])
		return;
	simcluster_note(c, "fault", "the disk of broker %u %s", i + 1,
			!is_full ? "has room"
			: kind	 ? "is nearly full"
				 : "is full");
	/* Other users have taken all the space, or all except the reserve or half of it. */
	simdisk_set_free(sim, is_full && kind ? kind * 5 * GIB : 1ULL << 40);
	simdisk_fill_after(sim, is_full && !kind ? after : UINT64_MAX, after & 1);
	c->full_until_us[i] = is_full ? INT64_MAX : c->fleet.now_us + ROOM_AGAIN_US;
	c->seen.filled += is_full;
}

void simcluster_init(struct simcluster *c, uint64_t seed, unsigned cnt, bool prints)
{
	size_t len = 0;

	memset(c, 0, sizeof(*c));
	c->seed = seed;
	c->cnt = cnt;
	c->prints = prints;
	buf_init(&c->history);
	list_init(&c->sockets);
	fleet_init(&c->fleet, seed, cnt);
	for (unsigned i = 0; i < cnt; i++)
		len += (size_t)snprintf(c->list + len, sizeof(c->list) - len, "%s%u@%s",
					i ? "," : "", i + 1, simnet_address(i));
	for (unsigned i = 0; i < cnt; i++) {
		struct fleet_broker *b = &c->fleet.v[i];

		b->next = next;
		b->answered = answered;
		b->ctx = b;
		b->options.listen = simnet_address(i);
		b->options.cluster = c->list;
	}
	cluster_now = c;
}

void simcluster_fini(struct simcluster *c)
{
	for (unsigned i = 0; i < c->program_cnt; i++) {
		ASSERT(c->programs[i].is_done);
		co_free(c->programs[i].co);
	}
	fleet_fini(&c->fleet);
	simsockets_fini(c);
	transactors_fini(c);
	consumers_fini(c);
	workers_fini(c);
	shippers_fini(c);
	buf_fini(&c->history);
	cluster_now = NULL;
}
