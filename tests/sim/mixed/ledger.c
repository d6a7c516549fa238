/* The model of the ledger (mix.h). */
#include "tests/sim/mixed/mix.h"

#include <stdlib.h>

#define SHARED_KEYS 7U
/* The most bytes that a record takes in a segment, and in an uploaded range of its own. */
#define LOCAL_RECORD_BYTES 150
#define REMOTE_RECORD_BYTES 1000

[[noreturn]] static void fail_record(const struct ledger_record *r, const char *what)
{
	simcluster_fail(simcluster_now(), "record %04u %03d (partition %u, offset %d) %s",
			r->batch->number, (int)(r - r->batch->records), r->batch->partition, r->off,
			what);
}

enum fate *ledger_new_unit(void)
{
	struct mix *m = mix_now();

	ASSERT(m->unit_cnt < LEDGER_BATCHES);
	return &m->units[m->unit_cnt++];
}

struct ledger_batch *ledger_new_batch(enum fate *unit, unsigned partition)
{
	struct mix *m = mix_now();
	struct ledger_batch *b = &m->batches[m->batch_cnt];

	ASSERT(m->batch_cnt < LEDGER_BATCHES);
	b->unit = unit;
	b->number = m->batch_cnt++;
	b->partition = partition;
	b->cnt = 1 + (unsigned)fleet_rnd(&m->c.fleet, LEDGER_BATCH_MAX);
	b->min_off = m->parts[partition].end;
	for (unsigned i = 0; i < b->cnt; i++) {
		unsigned key = (unsigned)fleet_rnd(&m->c.fleet, 2ULL * SHARED_KEYS);

		if (key >= SHARED_KEYS)
			key = SHARED_KEYS + b->number * LEDGER_BATCH_MAX + i;
		b->records[i] = (struct ledger_record){ .batch = b, .key = key, .off = -1 };
	}
	return b;
}

void ledger_settle(enum fate *unit, enum fate fate)
{
	if (*unit >= FATE_DROPPED && *unit != fate)
		simcluster_fail(simcluster_now(),
				"a write or commit fails, but its records are visible");
	*unit = fate;
}

/* Returns the number that starts skip_len bytes after the name. */
static unsigned field(const char *line, const char *name, size_t skip_len)
{
	const char *at = strstr(line, name);

	if (!at || strlen(at) <= strlen(name) + skip_len)
		simcluster_fail(simcluster_now(), "%s is missing in %s", name, line);
	return (unsigned)strtoul(at + strlen(name) + skip_len, NULL, 10);
}

struct ledger_record *ledger_find(const char *line)
{
	unsigned number = field(line, "\"value\":\"", 0), idx = field(line, "\"value\":\"", 5);
	struct mix *m = mix_now();

	if (number >= m->batch_cnt || idx >= m->batches[number].cnt ||
	    m->batches[number].records[idx].key != field(line, "\"key\":\"", 0))
		simcluster_fail(&m->c, "this record was never written: %s", line);
	return &m->batches[number].records[idx];
}

struct ledger_record *ledger_see(const char *line)
{
	struct ledger_record *r = ledger_find(line);
	const struct ledger_batch *b = r->batch;
	struct ledger_partition *part = &mix_now()->parts[b->partition];
	int off = (int)field(line, "\"offset\":", 0);

	ASSERT(off >= 0 && off < (int)LEDGER_OFFSETS);
	if (field(line, "\"partition\":", 0) != b->partition || (r->off >= 0 && r->off != off))
		fail_record(r, "also appears at another offset");
	r->off = off;
	if (part->at[off] && part->at[off] != r)
		fail_record(r, "has replaced another record");
	if (*b->unit == FATE_OPEN || *b->unit == FATE_DROPPED)
		fail_record(r, "is visible, but was rejected or not committed");
	if (off < b->min_off || (r != b->records && r[-1].off > off))
		fail_record(r, "is out of order");
	*b->unit = FATE_COMMITTED;
	part->at[off] = r;
	part->end = MAX(part->end, off + 1);
	return r;
}

static int count_records(unsigned partition, enum fate fate)
{
	const struct mix *m = mix_now();
	unsigned cnt = 0;

	for (unsigned i = 0; i < m->batch_cnt; i++)
		if (m->batches[i].partition == partition && *m->batches[i].unit == fate)
			cnt += m->batches[i].cnt;
	return (int)cnt;
}

static int max_end(unsigned partition)
{
	return count_records(partition, FATE_COMMITTED) + count_records(partition, FATE_UNKNOWN);
}

bool ledger_may_be_deleted(unsigned partition, int off)
{
	int record_bytes = mix_has(MIX_TIERING) ? REMOTE_RECORD_BYTES : LOCAL_RECORD_BYTES;

	return mix_has(MIX_RETENTION) &&
	       (off < mix_now()->parts[partition].requested_start ||
		off < max_end(partition) - LEDGER_RETENTION_BYTES / record_bytes);
}

static int min_off(const struct ledger_record *r)
{
	return MAX(r->off, r->batch->min_off);
}

bool ledger_may_be_compacted(const struct ledger_record *r)
{
	const struct mix *m = mix_now();

	for (unsigned i = 0; mix_has(MIX_COMPACTION) && i < m->batch_cnt; i++) {
		const struct ledger_batch *b = &m->batches[i];

		if (b->partition != r->batch->partition || *b->unit == FATE_OPEN ||
		    *b->unit == FATE_DROPPED)
			continue;
		/* In the end, only retention explains that the newest record was not seen. */
		for (const struct ledger_record *next = b->records; next < b->records + b->cnt;
		     next++)
			if (next != r && next->key == r->key &&
			    (next->off < 0 ? !m->is_drained ||
						     b->min_off < m->parts[b->partition].deleted_end
					   : next->off > min_off(r)))
				return true;
	}
	return false;
}

static void check_record(const struct ledger_record *r)
{
	const struct ledger_partition *part = &mix_now()->parts[r->batch->partition];
	const struct job *job = &r->job;

	if (r->letter_cnt < job->is_rejected || r->letter_cnt > job->may_be_rejected)
		fail_record(r, "has the wrong number of dead letters");
	if (*r->batch->unit != FATE_COMMITTED || ledger_may_be_compacted(r))
		return;
	if (r->off >= 0 && part->is_compacted[r->off])
		fail_record(r, "was skipped, but is the newest of its key");
	if (r->off < 0 && min_off(r) >= part->deleted_end)
		fail_record(r, "is lost");
	if (mix_has(MIX_QUEUES) && !job->end_cnt &&
	    !ledger_may_be_deleted(r->batch->partition, min_off(r)))
		fail_record(r, "has left the queue without an acknowledgment");
}

void ledger_check(void)
{
	struct mix *m = mix_now();

	for (unsigned i = 0; i < m->batch_cnt; i++)
		for (unsigned k = 0; k < m->batches[i].cnt; k++)
			check_record(&m->batches[i].records[k]);
	/* The end offset also reveals losses and duplicates among the unseen records. */
	for (unsigned i = 0; i < LEDGER_PARTS; i++)
		if (m->parts[i].end < count_records(i, FATE_COMMITTED) ||
		    m->parts[i].end > max_end(i))
			simcluster_fail(&m->c, "partition %u has %d records instead of %d to %d", i,
					m->parts[i].end, count_records(i, FATE_COMMITTED),
					max_end(i));
}
