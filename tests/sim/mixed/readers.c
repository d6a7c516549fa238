/* The readers of the ledger: streams, ranges and a queue. */
#include "tests/sim/mixed/mix.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>

struct reading {
	unsigned partition;
	int off;       /* of the next record */
	bool is_stale; /* the last read has failed with ESTALE */
	uint64_t pos;
	char line[400]; /* a read can end inside a line */
	size_t line_len;
};

/* Reads once, and passes each complete line to take(). Returns the result of the read. */
static int read_lines(struct program *p, struct reading *r,
		      void (*take)(struct program *p, struct reading *r))
{
	int len = program_read(p, r->pos);

	for (int i = 0; i < len; i++, r->pos++) {
		MUST(p, r->line_len + 1 < sizeof(r->line));
		r->line[r->line_len++] = (char)p->data[i];
		if (p->data[i] != '\n')
			continue;
		r->line[r->line_len] = '\0';
		r->line_len = 0;
		take(p, r);
	}
	return len;
}

/* Retention causes ESTALE, and compaction can have removed further records after the new start. */
static void skip(struct program *p, const struct reading *r, int off)
{
	struct ledger_partition *part = &mix_now()->parts[r->partition];

	if (r->is_stale && ledger_may_be_deleted(r->partition, off)) {
		part->deleted_end = MAX(part->deleted_end, off + 1);
		mix_count(MIX_RETENTION);
	} else if (mix_has(MIX_COMPACTION) && (!part->at[off] || part->is_compacted[off] ||
					       ledger_may_be_compacted(part->at[off]))) {
		part->is_compacted[off] = true;
		mix_count(MIX_COMPACTION);
	} else {
		simcluster_fail(p->c, "%s on mount %u skips offset %d, and returns %s", p->path,
				p->b->idx + 1, off, r->line);
	}
}

static void take_record(struct program *p, struct reading *r)
{
	const struct ledger_record *record = ledger_see(r->line);

	/* On a mount that lags, a reader gets ESTALE and resumes at that mount's end. */
	MUST(p, record->batch->partition == r->partition && (record->off >= r->off || r->is_stale));
	for (int off = r->off; off < record->off; off++)
		skip(p, r, off);
	r->off = record->off + 1;
	r->is_stale = false;
}

/* Reads a stream or a range from *off, and advances *off. Returns 0 at the end, or an error. */
static int read_from(struct program *p, struct fleet_broker *b, unsigned partition, bool is_stream,
		     int *off)
{
	struct reading r = { .partition = partition, .off = *off };
	char name[32];
	int len;

	snprintf(name, sizeof(name), "%u@%d%sjson", partition, *off, is_stream ? "." : "..");
	len = b ? program_open(p, b, LEDGER, name, O_RDONLY) : -ENOTCONN;
	if (len)
		return len;
	while ((len = read_lines(p, &r, take_record)) > 0 || len == -ESTALE) {
		r.is_stale |= len == -ESTALE;
		*off = r.off;
	}
	program_close(p);
	return len;
}

static void follower(struct program *p)
{
	for (; !mix_now()->is_drained; program_sleep(p, 50000))
		read_from(p, program_mount(p), p->number, true,
			  &mix_now()->parts[p->number].followed_end);
}

/* Reads old records, as a user who can have a quota. */
static void browser(struct program *p)
{
	p->uid = MIX_READER_UID;
	for (; !mix_now()->is_calm; program_sleep(p, (int64_t)program_rnd(p, 400000))) {
		unsigned partition = (unsigned)program_rnd(p, LEDGER_PARTS);
		int off = (int)program_rnd(p, (uint64_t)mix_now()->parts[partition].end);

		read_from(p, program_mount(p), partition, false, &off);
	}
}

/* ---- The queue ---- */

static struct job *find_job(struct program *p)
{
	struct ledger_record *r = ledger_see((const char *)p->data);

	mix_count(MIX_QUEUES);
	mix_count_unhosted(MIX_QUEUE, r->batch->partition);
	return &r->job;
}

static bool may_be_deleted(struct lease l)
{
	return ledger_may_be_deleted(l.partition, (int)l.off);
}

static bool may_be_gone(struct lease l)
{
	return may_be_deleted(l) ||
	       ledger_may_be_compacted(mix_now()->parts[l.partition].at[l.off]);
}

/* Compaction can remove an earlier record with the same key, but that does not end its lease. */
static bool is_in_order(struct lease l)
{
	struct ledger_record *const *at = mix_now()->parts[l.partition].at;

	for (int off = 0; off < (int)l.off; off++)
		if (at[off] && at[off]->key == at[l.off]->key && !at[off]->job.end_cnt &&
		    !ledger_may_be_deleted(l.partition, off) &&
		    (!mix_has(MIX_COMPACTION) || simqueue_is_leased(&at[off]->job)))
			return false;
	return true;
}

void mix_create_queue(struct program *p)
{
	bool is_ordered = program_rnd(p, 2);
	char text[120];

	simqueue_init(&(struct simqueue_options){ .group = MIX_QUEUE,
						  .topic = LEDGER,
						  .speed = 16,
						  .find_job = find_job,
						  .is_in_order = is_ordered ? is_in_order : NULL,
						  .may_be_deleted = may_be_deleted,
						  .may_be_gone = may_be_gone });
	snprintf(text, sizeof(text), "mode=queue\ncommit=manual\norder=%s\n%s",
		 is_ordered ? "key" : "none",
		 program_rnd(p, 2) ? "redelivery.backoff.ms=0\n"
				   : "max.deliveries=1000\nredelivery.backoff.ms=5\n");
	script_make_topic(p, MIX_QUEUE ".dlq", 1);
	MUST(p, !program_make(p, program_mount(p), NODE_GROUPS, MIX_QUEUE));
	MUST(p, !program_tell(p, NODE_GROUPS, MIX_QUEUE "/config", text));
}

static bool is_queue_empty(struct program *p, unsigned partition)
{
	char path[40], text[40];

	snprintf(path, sizeof(path), MIX_QUEUE "/offsets/" LEDGER "/%u", partition);
	return !program_look(p, NODE_GROUPS, path, 0, text, sizeof(text)) &&
	       strtol(text, NULL, 10) == mix_now()->parts[partition].end;
}

static void take_letter(struct program *p, struct reading *r)
{
	ledger_find(r->line)->letter_cnt++;
}

static void count_letters(struct program *p)
{
	struct reading r = { 0 };
	int len;

	MUST(p, !program_open(p, program_mount(p), MIX_QUEUE ".dlq", "0.json", O_RDONLY));
	while ((len = read_lines(p, &r, take_letter)))
		MUST(p, len > 0);
	program_close(p);
}

/* ---- Start and end ---- */

static bool has_followed(struct simcluster *c, unsigned partition)
{
	unsigned leader = script_leader(c, LEDGER, partition);

	return leader < c->cnt && mix_now()->parts[partition].followed_end ==
					  script_end_of(c, LEDGER, partition, leader);
}

/* No further write wakes the blocked readers, so a lost wakeup fails the test. */
static void drain(struct program *p)
{
	struct mix *m = mix_now();

	while (!p->c->stops)
		program_sleep(p, 50000);
	MIX_AWAIT(p, !m->writer_cnt);
	p->b = program_mount(p);
	p->life = p->b->lives;
	for (unsigned i = 0; i < LEDGER_PARTS; i++) {
		MIX_AWAIT(p, has_followed(p->c, i));
		MIX_AWAIT(p, !mix_has(MIX_QUEUES) || is_queue_empty(p, i));
	}
	m->is_drained = true;
	for (unsigned i = 0; i < LEDGER_PARTS; i++)
		UNTIL(p, (program_interrupt(m->parts[i].follower), m->parts[i].follower->is_done));
	if (mix_has(MIX_QUEUES))
		simqueue_stop(p);
}

void mix_start_readers(struct simcluster *c)
{
	for (unsigned i = 0; i < LEDGER_PARTS; i++)
		mix_now()->parts[i].follower = simcluster_program(c, follower, i);
	simcluster_program(c, browser, 0);
	simcluster_program(c, drain, 0);
	if (mix_has(MIX_QUEUES))
		simqueue_start(c);
}

void mix_check_reads(struct program *p)
{
	for (unsigned i = 0; i < LEDGER_PARTS * p->c->cnt; i++) {
		unsigned partition = i % LEDGER_PARTS;
		int off = 0;

		MUST(p, !read_from(p, &p->c->fleet.v[i / LEDGER_PARTS], partition, false, &off));
		MUST(p, off == mix_now()->parts[partition].end);
	}
	if (mix_has(MIX_QUEUES))
		count_letters(p);
	ledger_check();
}
