#include "tests/sim/lib/simshippers.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>

#define SHIPPERS 5U
#define WRITE_MAX 300U
/* Bytes that each shipper must ship after the faults stop. */
#define MORE 500U
#define TOPIC "ship"

/* The first two texts go to one partition each. The last is partitioned by key. */
static const char *const names[SHIPPED_TEXTS] = { "a@1", "b", "c.json" };
enum { JSON = SHIPPED_TEXTS - 1 };

/* ---- Texts ---- */

static void make_text(struct shipped *s, unsigned number)
{
	static const char fill[] = "................";

	buf_init(&s->text);
	for (unsigned n = 0; n < SHIPPED_LINES; n++) {
		if (number == JSON)
			buf_printf(&s->text, "{\"key\":\"%u\",\"value\":\"%u %05u\"}\n", n * 7 % 13,
				   number, n);
		else
			buf_printf(&s->text, "%u %05u%.*s\n", number, n, (int)(n * 7 % 17), fill);
		s->ends[n] = s->text.len;
	}
	ASSERT(!buf_err(&s->text));
}

void shippers_init(struct simcluster *c, bool has_json)
{
	c->shippers = calloc(1, sizeof(*c->shippers));
	ASSERT(c->shippers);
	for (unsigned i = 0; i < c->cnt; i++)
		c->fleet.v[i].options.config.offsets_partitions = 2;
	c->shippers->cnt = has_json ? SHIPPED_TEXTS : JSON;
	for (unsigned i = 0; i < SHIPPED_TEXTS; i++)
		make_text(&c->shippers->texts[i], i);
}

void shippers_fini(struct simcluster *c)
{
	for (unsigned i = 0; c->shippers && i < SHIPPED_TEXTS; i++)
		buf_fini(&c->shippers->texts[i].text);
	free(c->shippers);
	c->shippers = NULL;
}

void shippers_on_blackout(struct simcluster *c)
{
	for (unsigned i = 0; i < SHIPPED_TEXTS; i++)
		c->shippers->texts[i].taken = c->shippers->texts[i].synced;
}

bool shippers_are_done(struct simcluster *c)
{
	bool are_done = true;

	for (unsigned i = 0; i < c->shippers->cnt; i++) {
		struct shipped *s = &c->shippers->texts[i];

		if (!s->goal)
			s->goal = MIN(s->taken + MORE, s->text.len);
		are_done &= s->taken >= s->goal;
	}
	return are_done;
}

void shippers_describe(const struct simcluster *c)
{
	for (unsigned i = 0; i < SHIPPED_TEXTS; i++) {
		const struct shipped *s = &c->shippers->texts[i];

		printf("%s: written up to %llu, answered up to %llu\n", names[i],
		       (unsigned long long)s->asked, (unsigned long long)s->taken);
	}
}

/* ---- Shippers ---- */

/* Returns the size of the open file, which is the position to resume at. */
static int64_t find_size(struct program *p, unsigned number)
{
	struct shipped *s = &p->c->shippers->texts[number];
	uint64_t taken = s->taken;
	bool was_dark = p->c->is_dark;
	int64_t size = program_size(p);

	if (size < 0)
		return size;
	simcluster_note(p->c, "size", "%s has %lld on mount %u", names[number], (long long)size,
			p->b->idx + 1);
	/* An isolated broker may still believe that it is the owner. */
	if (p->c->is_dark == was_dark && (uint64_t)size < taken && simcluster_is_live(p->c, p->b))
		simcluster_fail(p->c, "%s has size %lld, and had taken %llu", names[number],
				(long long)size, (unsigned long long)taken);
	if ((uint64_t)size > s->asked)
		simcluster_fail(p->c, "%s has size %lld, and %llu were written", names[number],
				(long long)size, (unsigned long long)s->asked);
	return size;
}

/* Writes a piece at pos, which may repeat data. Returns the bytes accepted or a negative errno. */
static int write_some(struct program *p, unsigned number, uint64_t pos)
{
	struct shipped *s = &p->c->shippers->texts[number];
	size_t drawn = 1 + program_rnd(p, WRITE_MAX);
	size_t len = MIN(drawn, s->text.len - pos);
	bool was_dark = p->c->is_dark;
	int r;

	s->asked = MAX(s->asked, pos + len);
	r = program_write_at(p, (const char *)s->text.data + pos, len, pos);
	if (r > 0 && p->c->is_dark == was_dark)
		s->taken = MAX(s->taken, pos + (unsigned)r);
	p->c->seen.shipped += r > 0;
	p->c->seen.fenced += r == -ESTALE;
	if (!r || r == -EINVAL)
		simcluster_fail(p->c, "%s does not take %zu bytes at %llu", names[number], len,
				(unsigned long long)pos);
	return r;
}

static void sync_all(struct program *p, unsigned number)
{
	struct shipped *s = &p->c->shippers->texts[number];
	bool was_dark = p->c->is_dark;
	unsigned lines = 0;

	/* An incomplete last line may have to be sent again. */
	while (lines < SHIPPED_LINES && s->ends[lines] <= s->taken)
		lines++;
	if (!program_fsync(p) && p->c->is_dark == was_dark && lines)
		s->synced = MAX(s->synced, s->ends[lines - 1]);
}

static void ship(struct program *p, unsigned number)
{
	int64_t pos = find_size(p, number);
	uint64_t end = p->c->shippers->texts[number].text.len;
	int r = pos < 0 ? -1 : 0;

	/* The text's last write may have taken effect without a response. */
	if (pos > 0 && (uint64_t)pos == end && p->c->shippers->texts[number].taken < end)
		pos--;
	while (r >= 0 && !p->c->stops && (uint64_t)pos < end && program_rnd(p, 20)) {
		int64_t back = program_rnd(p, 5) ? 0 : (int64_t)program_rnd(p, WRITE_MAX);

		pos = MAX(pos - back, 0);
		r = write_some(p, number, (uint64_t)pos);
		pos += r;
		program_sleep(p, (int64_t)program_rnd(p, 40000));
	}
	if (r >= 0 && !program_rnd(p, 4))
		sync_all(p, number);
}

static void shipper(struct program *p)
{
	unsigned number = p->number;
	char path[40];

	snprintf(path, sizeof(path), TOPIC "/producers/%s", names[number]);
	while (!p->c->stops) {
		struct fleet_broker *b = program_mount(p);

		program_sleep(p, (int64_t)program_rnd(p, 200000));
		if (!b || program_open_at(p, b, NODE_TOPICS, path, O_WRONLY))
			continue;
		ship(p, number);
		program_close(p);
	}
}

/* ---- Final checks ---- */

static void take_line(struct program *p, const char *line, unsigned last[SHIPPED_TEXTS])
{
	struct shippers *all = p->c->shippers;
	unsigned number, n;

	if (sscanf(line, "%1u %5u", &number, &n) != 2 || number >= SHIPPED_TEXTS ||
	    n >= SHIPPED_LINES)
		simcluster_fail(p->c, "a line is \"%.30s\"", line);
	/* The JSON lines are spread over all partitions. */
	if (number == JSON ? n < last[number] : n != all->texts[number].seen)
		simcluster_fail(p->c, "%s has line %u behind %u of them", names[number], n,
				all->texts[number].seen);
	last[number] = n + 1;
	all->texts[number].seen++;
}

static void read_part(struct program *p, unsigned i, unsigned partition)
{
	unsigned last[SHIPPED_TEXTS] = { 0 };
	uint64_t pos = 0;
	char path[20];
	int len;

	snprintf(path, sizeof(path), TOPIC "/%u", partition);
	if (program_open_at(p, &p->c->fleet.v[i], NODE_TOPICS, path, O_RDONLY))
		simcluster_fail(p->c, "mount %u has no %s", i + 1, path);
	while ((len = program_read(p, pos)) > 0) {
		for (const char *line = (char *)p->data, *end = line + len; line < end;
		     line = (const char *)memchr(line, '\n', (size_t)(end - line)) + 1)
			take_line(p, line, last);
		pos += (uint64_t)len;
	}
	program_close(p);
}

static void check_size(struct program *p, unsigned i, unsigned number)
{
	const struct shipped *s = &p->c->shippers->texts[number];
	unsigned lines = 0;
	int64_t size;
	char path[40];

	snprintf(path, sizeof(path), TOPIC "/producers/%s", names[number]);
	if (program_open_at(p, &p->c->fleet.v[i], NODE_TOPICS, path, O_RDONLY))
		simcluster_fail(p->c, "mount %u has no %s", i + 1, path);
	size = find_size(p, number);
	program_close(p);
	while (lines < SHIPPED_LINES && size >= 0 && s->ends[lines] <= (uint64_t)size)
		lines++;
	if (lines != s->seen)
		simcluster_fail(p->c, "%s has size %lld on mount %u, and %u lines", names[number],
				(long long)size, i + 1, s->seen);
}

void shippers_check(struct program *p)
{
	for (unsigned i = 0; i < p->c->cnt; i++) {
		for (unsigned number = 0; number < SHIPPED_TEXTS; number++)
			p->c->shippers->texts[number].seen = 0;
		for (unsigned partition = 0; partition < SHIPPED_PARTS; partition++)
			read_part(p, i, partition);
		for (unsigned number = 0; number < SHIPPED_TEXTS; number++)
			check_size(p, i, number);
	}
}

/* ---- Setup ---- */

static void founder(struct program *p)
{
	struct fleet_broker *b = program_mount(p);
	char text[40];

	snprintf(text, sizeof(text), "num.partitions=%u\n", SHIPPED_PARTS);
	if (program_mkdir(p, b, TOPIC) || program_config(p, b, TOPIC, text))
		simcluster_fail(p->c, "no topic is made, and nothing is wrong");
}

void shippers_begin(struct simcluster *c)
{
	simcluster_program(c, founder, 0);
	simcluster_must(c, simcluster_is_idle, "no topic is made");
	for (unsigned i = 0; i < SHIPPERS; i++)
		simcluster_program(c, shipper, i % c->shippers->cnt);
}
