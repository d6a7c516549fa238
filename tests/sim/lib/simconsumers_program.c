/* The programs of a consumer group: producers, members and an observer. */
#include "tests/sim/lib/simworkers.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fuse.h>
#include <stdio.h>
#include <stdlib.h>

#define FEEDERS 2U
#define STREAMS 3U
#define JOINERS 2U
/* Records that a member with `join` processes before it checks its assignment again. */
#define DEALT_MAX 5U

/* ---- Producers ---- */

static void feed(struct program *p, unsigned partition)
{
	struct consumed *part = consumed_of(p->c, partition);
	unsigned first = part->cnt, cnt = 1 + (unsigned)program_rnd(p, 4);
	char text[4 * CONSUMED_LINE + 1] = "";
	int r;

	if (first + cnt > CONSUMED_NUMBERS)
		return;
	part->cnt += cnt;
	for (unsigned i = 0; i < cnt; i++) {
		part->told[first + i] = TOLD_ASKED;
		snprintf(text + (size_t)i * CONSUMED_LINE, CONSUMED_LINE + 1, "%u %05u\n",
			 partition, first + i);
	}
	r = program_write(p, text, (size_t)cnt * CONSUMED_LINE);
	for (unsigned i = 0; i < cnt && (!r || r == -EROFS || r == -ENOSPC); i++)
		part->told[first + i] = r ? TOLD_REFUSED : TOLD_WRITTEN;
}

static void feeder(struct program *p)
{
	while (!p->c->consumers->is_full) {
		unsigned partition = (unsigned)program_rnd(p, CONSUMED_PARTS);
		struct fleet_broker *b = program_mount(p);
		char name[12];

		program_sleep(p, 1000 + (int64_t)program_rnd(p, 60000));
		snprintf(name, sizeof(name), "work/%u", partition);
		if (!b || program_open_at(p, b, NODE_TOPICS, name, O_WRONLY))
			continue;
		feed(p, partition);
		program_close(p);
	}
}

/* ---- Members that read a stream ---- */

/* The records that one read returned, all from one partition. */
struct taken {
	unsigned partition;
	int64_t from, to;
};

static void take_record(struct program *p, const char *line, struct taken *ret)
{
	const char *value = strstr(line, "\"value\":\"");
	unsigned partition, of, number;
	long long off;

	if (sscanf(line, "{\"topic\":\"work\",\"partition\":%u,\"offset\":%lld,", &partition,
		   &off) != 2 ||
	    !value || sscanf(value + 9, "%1u %5u\"", &of, &number) != 2 || of != partition)
		simcluster_fail(p->c, "p%u is given \"%s\"", p->idx, line);
	consumed_give(p, partition, off, number);
	if (ret->to < 0)
		*ret = (struct taken){ partition, off, off };
	if (partition != ret->partition || off != ret->to)
		simcluster_fail(p->c, "%u %lld is given behind %u %lld", partition, off,
				ret->partition, (long long)ret->to);
	ret->to = off + 1;
}

static struct taken take(struct program *p, int len)
{
	struct taken t = { .to = -1 };
	char line[400];

	for (int at = 0; at < len;) {
		const char *end = memchr(p->data + at, '\n', (size_t)(len - at));

		if (!end)
			simcluster_fail(p->c, "p%u is given half a record", p->idx);
		snprintf(line, sizeof(line), "%.*s", (int)(end - (const char *)p->data) - at,
			 (const char *)p->data + at);
		take_record(p, line, &t);
		at = (int)(end - (const char *)p->data) + 1;
	}
	snprintf(line, sizeof(line), "p%u on %u", p->idx, p->b->idx + 1);
	simcluster_note(p->c, line, "is given work %u %lld..%lld", t.partition, (long long)t.from,
			(long long)t.to);
	return t;
}

/* Checks that r is a permitted result of a member's commit, seek or rejection. */
static void check_told(struct program *p, int r)
{
	if (r && r != -ESTALE && r != -ENOTCONN && r != -ENOSPC && r != -EHOSTUNREACH)
		simcluster_fail(p->c, "p%u is refused: %s", p->idx, log_errno_name(r));
}

static void commit(struct program *p, unsigned partition, int64_t off, const char *words)
{
	unsigned seeks = consumed_of(p->c, partition)->seeks;
	char text[80];
	int r;

	snprintf(text, sizeof(text), "%swork %u %lld\n", words, partition, (long long)off);
	r = program_tell(p, NODE_GROUPS, "g/commit", text);
	check_told(p, r);
	if (!r)
		consumed_commit(p->c, partition, off, seeks);
}

static void seek(struct program *p, const struct taken *t)
{
	char text[40];
	int r;

	consumed_seek(p->c, t->partition, t->from);
	snprintf(text, sizeof(text), "work %u %lld\n", t->partition, (long long)t->from);
	r = program_tell(p, NODE_GROUPS, "g/seek", text);
	if (r != -EBUSY)
		check_told(p, r);
	consumed_sought(p->c, t->partition, r);
}

static void reject(struct program *p, const struct taken *t)
{
	struct consumed *part = consumed_of(p->c, t->partition);
	int64_t off = t->to - 1;
	unsigned seeks = part->seeks;
	char text[40];
	int r;

	part->rejected[off]++;
	snprintf(text, sizeof(text), "work %u %lld bad\n", t->partition, (long long)off);
	r = program_tell(p, NODE_GROUPS, "g/reject", text);
	if (r != -EROFS && r != -ENOSPC)
		check_told(p, r);
	part->rejected[off] -= r == -ESTALE;
	if (r)
		return;
	part->is_rejected[off] = true;
	p->c->seen.rejected++;
	consumed_commit(p->c, t->partition, off + 1, seeks);
}

static void deal(struct program *p, const struct taken *t)
{
	unsigned commits = p->c->consumers->commits;

	program_sleep(p, (int64_t)program_rnd(p, 30000));
	if (commits == BY_READ)
		return;
	if (!program_rnd(p, 24))
		seek(p, t);
	else if (!program_rnd(p, 12))
		reject(p, t);
	else if (commits == BY_HAND)
		commit(p, t->partition, t->to, "");
}

static void stream(struct program *p)
{
	uint64_t pos = 0;

	while (!p->c->stops && program_rnd(p, 40)) {
		int len = program_read(p, pos);
		struct taken t;

		/* The member has rejoined, or was interrupted. */
		if (len == -ESTALE || len == -EINTR)
			continue;
		if (len <= 0)
			return;
		pos += (uint64_t)len;
		t = take(p, len);
		deal(p, &t);
	}
}

static void streamer(struct program *p)
{
	p->c->consumers->running++;
	while (!p->c->stops) {
		struct fleet_broker *b = program_mount(p);

		program_sleep(p, (int64_t)program_rnd(p, 100000));
		if (!b || program_open_at(p, b, NODE_GROUPS, "g/topics/work.json", O_RDONLY))
			continue;
		stream(p);
		program_close(p);
	}
	p->c->consumers->running--;
}

/* ---- Members that read their assignment from `join` ---- */

/* Converts the list in "work":[0,2] or "partitions":[0,2] to a bit mask. */
static unsigned parse_partitions(const char *list)
{
	unsigned bits = 0;

	for (const char *at = list; *at && *at != ']' && *at != '}'; at++)
		if (*at >= '0' && *at < (char)('0' + CONSUMED_PARTS))
			bits |= 1U << (*at - '0');
	return bits;
}

void consumers_take_line(struct program *p, int len, struct member_line *ret)
{
	char text[400];
	const char *list;

	snprintf(text, sizeof(text), "%.*s", len, (const char *)p->data);
	if (sscanf(text, "{\"group\":\"g\",\"member\":\"%23[^\"]\",\"generation\":%llu,",
		   ret->member, &ret->generation) != 2)
		simcluster_fail(p->c, "p%u is given the line %s", p->idx, text);
	list = strstr(text, "\"partitions\":[");
	ret->partitions = list ? parse_partitions(list + 14) : 0;
	for (unsigned i = 0; i < CONSUMED_PARTS; i++)
		if (ret->partitions >> i & 1)
			consumers_claim(p->c, ret->generation, i, ret->member);
}

/* Reads up to DEALT_MAX records, starting at `from`. Returns their number. */
static unsigned read_some(struct program *p, unsigned partition, int64_t from)
{
	char name[12], text[DEALT_MAX * CONSUMED_LINE + 1];
	unsigned cnt = 0, number, of;

	snprintf(name, sizeof(name), "work/%u", partition);
	if (program_look(p, NODE_TOPICS, name, (uint64_t)from * CONSUMED_LINE, text, sizeof(text)))
		return 0;
	for (const char *line = text; strlen(line) >= CONSUMED_LINE; line += CONSUMED_LINE) {
		if (sscanf(line, "%1u %5u", &of, &number) != 2 || of != partition)
			simcluster_fail(p->c, "%s has \"%s\"", name, line);
		consumed_learn(p->c, partition, from + cnt++, number);
	}
	return cnt;
}

/* Processes some records and commits. The commit gets -ESTALE if the partition has moved. */
static void deal_partition(struct program *p, const struct member_line *line, unsigned partition)
{
	struct consumed *part = consumed_of(p->c, partition);
	char path[24], text[80], words[60];
	int64_t from;
	unsigned cnt;

	snprintf(path, sizeof(path), "g/offsets/work/%u", partition);
	if (program_look(p, NODE_GROUPS, path, 0, text, sizeof(text)) && !program_rnd(p, 4))
		return;
	from = strtoll(text, NULL, 10);
	cnt = read_some(p, partition, from);
	if (!cnt)
		return;
	/* The member processes the records even if it has lost the partition by now. */
	part->given = MAX(part->given, from + cnt);
	program_sleep(p, (int64_t)program_rnd(p, 20000));
	snprintf(words, sizeof(words), "member=%s generation=%llu ", line->member,
		 line->generation);
	/* Even a failed commit may have been stored by a coordinator that then crashed. */
	commit(p, partition, from + cnt, words);
	for (unsigned i = 0; i < cnt; i++)
		part->is_given[part->at[from + i] - 1] = true;
}

static void serve_lines(struct program *p)
{
	struct member_line line = { .partitions = 0 };

	while (!p->c->stops && program_rnd(p, 60)) {
		int len = program_read(p, 0);

		if (len > 0)
			consumers_take_line(p, len, &line);
		else if (len != -EAGAIN && len != -ESTALE)
			return;
		for (unsigned i = 0; i < CONSUMED_PARTS; i++)
			if (line.partitions >> i & 1)
				deal_partition(p, &line, i);
		program_sleep(p, (int64_t)program_rnd(p, 50000));
	}
}

static void joiner(struct program *p)
{
	while (!p->c->stops) {
		struct fleet_broker *b = program_mount(p);

		program_sleep(p, (int64_t)program_rnd(p, 300000));
		if (!b || program_open_at(p, b, NODE_GROUPS, "g/join", O_RDWR | O_NONBLOCK))
			continue;
		if (!program_write(p, "topics=work\n", 12))
			serve_lines(p);
		program_close(p);
	}
}

/* ---- The observer ---- */

/* Checks that a committed offset never regresses, except on a mount without a session. */
static void look_at_offset(struct program *p, struct fleet_broker *b, unsigned partition)
{
	struct consumed *part = consumed_of(p->c, partition);
	int64_t committed = part->committed, off;
	unsigned seeks = part->seeks;
	char path[24], text[40];

	snprintf(path, sizeof(path), "g/offsets/work/%u", partition);
	p->b = b;
	p->life = b->lives;
	if (program_look(p, NODE_GROUPS, path, 0, text, sizeof(text)))
		return;
	off = strtoll(text, NULL, 10);
	simcluster_note(p->c, "onlooker", "mount %u shows work %u %lld as committed", b->idx + 1,
			partition, (long long)off);
	if (off < committed && part->seeks == seeks && !part->seeking &&
	    simcluster_is_live(p->c, b))
		simcluster_fail(p->c, "%u %lld is committed, and %lld was before", partition,
				(long long)off, (long long)committed);
	consumed_commit(p->c, partition, off, seeks);
}

static void look_at_state(struct program *p, struct fleet_broker *b)
{
	const char *at, *list;
	char text[4096], member[24];
	unsigned long long generation;

	p->b = b;
	p->life = b->lives;
	if (program_look(p, NODE_GROUPS, "g/state", 0, text, sizeof(text)))
		return;
	at = strstr(text, "\"generation\":");
	if (!at || sscanf(at + 13, "%llu", &generation) != 1)
		simcluster_fail(p->c, "the group's state is \"%s\"", text);
	while ((at = strstr(at, "\"member_id\":\""))) {
		at += 13;
		snprintf(member, sizeof(member), "%.*s", (int)strcspn(at, "\""), at);
		list = strstr(at, "\"assignment\":{");
		/* The members do not all fit into the buffer. */
		if (!list)
			return;
		for (unsigned i = 0, bits = parse_partitions(list + 14); i < CONSUMED_PARTS; i++)
			if (bits >> i & 1)
				consumers_claim(p->c, generation, i, member);
	}
}

/* Checks offsets and assignments. It also interrupts blocked readers, so that all can finish. */
static void onlooker(struct program *p)
{
	struct simcluster *c = p->c;

	while (!c->stops || c->consumers->running) {
		struct fleet_broker *b = program_mount(p);
		struct program *other = &c->programs[program_rnd(p, c->program_cnt)];

		program_sleep(p, (int64_t)program_rnd(p, 100000));
		if (other->fn == streamer && other->op == FUSE_READ && !program_rnd(p, 4))
			program_interrupt(other);
		if (!b || c->stops)
			continue;
		if (program_rnd(p, 3))
			look_at_offset(p, b, (unsigned)program_rnd(p, CONSUMED_PARTS));
		else
			look_at_state(p, b);
	}
}

/* ---- Setup and final checks ---- */

static void founder(struct program *p)
{
	static const char *const texts[] = { "commit=next-read\n", "commit=on-read\n",
					     "commit=manual\n", "commit=manual\n" };
	struct fleet_broker *b = program_mount(p);
	char text[40];

	snprintf(text, sizeof(text), "num.partitions=%u\n", CONSUMED_PARTS);
	if (program_mkdir(p, b, "work") || program_config(p, b, "work", text) ||
	    program_make(p, b, NODE_GROUPS, "g") ||
	    program_tell(p, NODE_GROUPS, "g/config", texts[p->c->consumers->commits]) ||
	    (p->c->workers && !workers_found(p)))
		simcluster_fail(p->c, "no group is made, and nothing is wrong");
}

void consumers_begin(struct simcluster *c)
{
	c->consumers->commits =
		c->workers ? BY_TRANSACTION : (unsigned)fleet_rnd(&c->fleet, BY_TRANSACTION);
	simcluster_program(c, founder, 0);
	simcluster_must(c, simcluster_is_idle, "no group is made");
	for (unsigned i = 0; i < FEEDERS; i++)
		simcluster_program(c, feeder, i);
	simcluster_program(c, onlooker, 0);
	if (c->workers) {
		workers_begin(c);
		return;
	}
	for (unsigned i = 0; i < STREAMS; i++)
		simcluster_program(c, streamer, i);
	for (unsigned i = 0; i < JOINERS && c->consumers->commits != BY_READ; i++)
		simcluster_program(c, joiner, i);
}

static void take_letter(struct program *p, const char *line)
{
	const char *partition = strstr(line, "\"dlq.partition\":\"");
	const char *off = strstr(line, "\"dlq.offset\":\"");
	struct consumed *part;
	long long at;

	if (!partition || !off)
		simcluster_fail(p->c, "a letter is \"%s\"", line);
	part = consumed_of(p->c, (unsigned)strtoul(partition + 17, NULL, 10));
	at = strtoll(off + 14, NULL, 10);
	if (at < 0 || at >= CONSUMED_NUMBERS || ++part->letters[at] > part->rejected[at])
		simcluster_fail(p->c, "there is a letter too many: %s", line);
}

void consumers_count_letters(struct program *p)
{
	struct fleet_broker *b = program_mount(p);
	uint64_t pos = 0;
	char line[600];
	int len = program_open_at(p, b, NODE_TOPICS, "g.dlq/0.json", O_RDONLY);
	bool is_open = !len;

	while (is_open && (len = program_read(p, pos)) > 0) {
		size_t one = strcspn((const char *)p->data, "\n") + 1;

		snprintf(line, sizeof(line), "%.*s", (int)one - 1, (const char *)p->data);
		take_letter(p, line);
		pos += one;
	}
	if (len && len != -ENOENT)
		simcluster_fail(p->c, "the letters cannot be read: %s", log_errno_name(len));
	for (unsigned i = 0; i < CONSUMED_PARTS; i++) {
		const struct consumed *part = consumed_of(p->c, i);

		for (unsigned n = 0; n < CONSUMED_NUMBERS; n++)
			if (part->is_rejected[n] && !part->letters[n])
				simcluster_fail(p->c, "%u %u was rejected, and is no letter", i, n);
	}
	if (is_open)
		program_close(p);
}
