#include "programs/cli/once.h"

#include "lib/base/clock.h"
#include "lib/base/limits.h"
#include "lib/protocol/lag.h"
#include "lib/record/deliver_at.h"
#include "lib/record/json.h"
#include "programs/cli/retry.h"
#include "shared/client/text.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sysexits.h>

#define READ_LEN (256 * KIB)
#define REJOINS_MAX 3U

/* One partition during a count. */
struct part_rest {
	struct lag_row row;
	int64_t next; /* the earlier records are finished or deleted */
	int64_t cnt;
};

bool once_begin(struct once *o, const struct mount *m, const char *group, const char *topic,
		struct refusal *r)
{
	struct buf status = {};
	struct word line;
	bool good;

	o->mount = m;
	o->group = group;
	o->topic = topic;
	o->start_ms = clock_read_ms(CLOCK_REALTIME);
	good = mount_topic_instance(m, topic, &o->instance, r) &&
	       mount_read(m, &status, r, "topics/%s/status", topic);
	o->ends = good ? calloc(text_line_cnt(&status) + 1, sizeof(*o->ends)) : NULL;
	for (size_t pos = 0; o->ends && text_line(&status, &pos, &line);)
		o->ends[o->cnt++] = text_status_state(line).len
					    ? INT64_MAX
					    : (int64_t)word_uint(text_status_value(line, "end"));
	buf_fini(&status);
	return o->ends || (good && refuse(r, ENOMEM, "out of memory"));
}

/* ---- Counting ---- */

/* Sets `row`, `next` and the most records that each partition can have left. */
static bool read_lag(const struct once *o, struct buf *text, struct part_rest *parts,
		     struct refusal *r)
{
	struct lag_reader reader = { .text = text };
	struct lag_row row;

	if (!mount_read(o->mount, text, r, "groups/%s/lag", o->group))
		return false;
	for (uint32_t i = 0; i < o->cnt; i++)
		parts[i] = (struct part_rest){ .row = lag_empty_row(), .cnt = o->ends[i] };
	while (lag_next(&reader, &row)) {
		struct part_rest *t;

		if (!word_is(row.topic, o->topic) || row.partition < 0 || row.partition >= o->cnt)
			continue;
		if (row.lag < 0 || row.end < 0 || row.state.len)
			return refuse(r, EHOSTUNREACH, "the end of %s %lld is not known", o->topic,
				      (long long)row.partition);
		t = &parts[row.partition];
		t->row = row;
		t->next = o->is_queue && row.lag ? MAX(row.committed, 0) : row.end - row.lag;
		t->cnt = MAX(MIN(o->ends[row.partition], row.end) - t->next, 0);
	}
	return true;
}

/* Compaction, erasures and mirrors leave offsets without records. */
static bool check_gap(const struct once *o, uint32_t partition, struct part_rest *t,
		      struct refusal *r)
{
	struct mount_file *f =
		mount_file_open(o->mount, O_RDONLY, r, "topics/%s/%u@%lld..%lld.json", o->topic,
				partition, (long long)t->next, (long long)t->next + t->cnt);
	struct buf first = {};
	const ssize_t len = f ? mount_file_read(f, &first, 1, r) : -EIO;

	if (!len)
		t->cnt = 0;
	mount_file_close(f);
	buf_fini(&first);
	return len >= 0 || len == -ESTALE;
}

static bool count_job(const struct once *o, struct word line, struct buf *arena,
		      struct part_rest *parts)
{
	char message[JSON_ERR_LEN], ignored[JSON_TIME_WHY_LEN];
	struct json_record decoded;
	struct scan_value value;
	struct record rec;
	uint64_t offset;
	struct scan s;

	buf_reset(arena);
	scan_init(&s, line.text, line.len);
	if (json_get_record(line.text, line.len, arena, &decoded, message, sizeof(message)) ||
	    !scan_open(&s, '{') || !scan_find(&s, "offset") || !scan_value(&s, &value) ||
	    !scan_uint(&value, INT64_MAX, &offset))
		return false;
	json_record_view(&decoded, arena, &rec);
	if (decoded.partition < o->cnt && (int64_t)offset < o->ends[decoded.partition] &&
	    deliver_at_ms(&rec, ignored) <= o->start_ms)
		parts[decoded.partition].cnt++;
	return true;
}

/* Only the records themselves show which jobs of a queue are unfinished and were due. */
static bool count_jobs(const struct once *o, struct part_rest *parts, struct refusal *r)
{
	struct mount_file *f = mount_file_open(o->mount, O_RDONLY, r,
					       "groups/%s/topics/%s@peek.json", o->group, o->topic);
	struct buf lines = {}, arena = {};
	ssize_t len = f ? 1 : -EIO;

	for (uint32_t i = 0; i < o->cnt; i++)
		parts[i].cnt = 0;
	while (len > 0 && (len = mount_file_read(f, &lines, READ_LEN, r)) > 0) {
		const uint8_t *last = memrchr(lines.data, '\n', lines.len);
		const size_t end = last ? (size_t)(last - lines.data) + 1 : 0;
		struct word line;

		for (size_t pos = 0; len > 0 && pos < end && text_line(&lines, &pos, &line);) {
			if (!count_job(o, line, &arena, parts)) {
				refuse(r, EBADMSG, "cannot decode a record of %s", o->topic);
				len = -EBADMSG;
			}
		}
		buf_consume(&lines, end);
	}
	mount_file_close(f);
	buf_fini(&lines);
	buf_fini(&arena);
	return !len;
}

/* A queue's columns also include newer records, so the division is an estimate. The total is not.
 */
static void add_up(const struct once *o, const struct part_rest *t, struct once_rest *sum)
{
	const int64_t leased = MAX(t->row.leased, 0), blocked = MAX(t->row.blocked, 0);
	const int64_t held = o->is_queue ? MIN(t->cnt, leased) : t->row.owner.len ? t->cnt : 0;

	sum->cnt += t->cnt;
	sum->held_cnt += held;
	/* Without a lease, one of the records waits for its retry and blocks the others. */
	sum->blocked_cnt += MIN(MAX(t->cnt - MAX(held, 1), 0), blocked);
	sum->has_idle |= t->cnt > held + (held ? blocked : 0);
}

static bool check_instance(const struct once *o, struct refusal *r)
{
	uint64_t instance;

	return mount_topic_instance(o->mount, o->topic, &instance, r) &&
	       (instance == o->instance ||
		refuse(r, ENOENT, "%s was deleted and created again during the run", o->topic));
}

bool once_count(const struct once *o, struct once_rest *ret, struct refusal *r)
{
	struct part_rest *parts = calloc(o->cnt + 1, sizeof(*parts));
	struct buf lag = {};
	bool good, has_any = false;

	*ret = (struct once_rest){};
	if (!parts)
		return refuse(r, ENOMEM, "out of memory");
	good = read_lag(o, &lag, parts, r);
	for (uint32_t i = 0; good && i < o->cnt; i++) {
		good = o->is_queue || !parts[i].cnt || check_gap(o, i, &parts[i], r);
		has_any |= parts[i].cnt > 0;
	}
	good = good && (!o->is_queue || !has_any || count_jobs(o, parts, r)) &&
	       check_instance(o, r);
	for (uint32_t i = 0; good && i < o->cnt; i++)
		add_up(o, &parts[i], ret);
	buf_fini(&lag);
	free(parts);
	return good;
}

/* ---- The end of a run ---- */

bool once_has_orphans(const struct once *o, unsigned *rejoin_cnt)
{
	struct once_rest rest;

	return ++*rejoin_cnt <= REJOINS_MAX && once_count(o, &rest, &(struct refusal){}) &&
	       rest.has_idle;
}

static void put_reason(struct buf *out, int64_t cnt, const char *reason)
{
	if (cnt)
		buf_printf(out, "%s%lld %s", out->len ? ", " : "", (long long)cnt, reason);
}

int once_finish(const struct once *o, const char *subcommand, const atomic_bool *is_stopped)
{
	struct retry retry = {};
	struct refusal r = {};
	struct once_rest rest;
	struct buf reasons = {};

	while (!once_count(o, &rest, &r)) {
		if (*is_stopped || !retry_allows(&retry, subcommand, o->mount, &r, true)) {
			fprintf(stderr, "topicfs %s: cannot tell whether records remain: %s\n",
				subcommand, r.detail);
			return EXIT_FAILURE;
		}
		poll(NULL, 0, RETRY_MS);
	}
	if (!rest.cnt)
		return EXIT_SUCCESS;
	put_reason(&reasons, rest.held_cnt,
		   o->is_queue ? "leased to other workers" : "assigned to other members");
	put_reason(&reasons, rest.cnt - rest.held_cnt - rest.blocked_cnt,
		   o->is_queue ? "waiting for a retry" : "left behind by other members");
	put_reason(&reasons, rest.blocked_cnt, "blocked by an earlier job with the same key");
	fprintf(stderr, "topicfs %s: %lld %s of %s %s for %s: %.*s\n", subcommand,
		(long long)rest.cnt, rest.cnt == 1 ? "record" : "records", o->topic,
		rest.cnt == 1 ? "remains" : "remain", o->group, (int)reasons.len,
		word_of_buf(&reasons).text);
	buf_fini(&reasons);
	return EX_TEMPFAIL;
}
