/*
 * The jobs of `topicfs work` on a queue; see work_impl.h. Without --batch, a batch is one job.
 *
 * A worker keeps the leases of a batch while it halves the batch, so only a record that fails alone
 * uses up a delivery.
 *
 * With --once and unlimited retries, each job runs once. The queue delivers its oldest job first,
 * so a job that has failed would keep coming back before the later ones. The worker therefore
 * *parks* it: it keeps the lease until the end of the run, and then returns it.
 */
#include "programs/cli/work_impl.h"

#include "lib/base/clock.h"
#include "lib/base/time/backoff.h"
#include "lib/base/word_parse.h"
#include "shared/client/text.h"

#include <errno.h>
#include <search.h>
#include <stdio.h>
#include <stdlib.h>

#define RENEW_MIN_MS 10
/* The broker's limit of a doubled backoff, and the time that it may need for a dead letter. */
#define BACKOFF_MAX_MS 60000
#define LETTER_MS 10000
#define IDLE_MIN_MS 10
#define IDLE_MAX_MS 1000
#define PARKED_MAX 256U
/* So many lines fit into one write. */
#define ACK_CNT_MAX 2048U

/* The lease of the batch_record with the same index. */
struct lease {
	char token[17];
	uint64_t deliveries;
	struct word line; /* in worker.lines */
};

static struct batch_record *records_of(const struct worker *w)
{
	return (struct batch_record *)(void *)w->records.data;
}

static struct lease *leases_of(const struct worker *w)
{
	return (struct lease *)(void *)w->leases.data;
}

static uint32_t lease_cnt(const struct worker *w)
{
	return (uint32_t)(w->leases.len / sizeof(struct lease));
}

/* Only for messages. */
static struct work_job job_at(const struct worker *w, uint32_t idx)
{
	return (struct work_job){ .topic = w->work->options->topic,
				  .partition = records_of(w)[idx].partition,
				  .record.offset = records_of(w)[idx].off,
				  .deliveries = leases_of(w)[idx].deliveries };
}

/* Appends the lines for the records [first, end), with one line for each run of offsets. */
static void put_acks(const struct worker *w, const char *verb, uint32_t first, uint32_t end,
		     const char *options, struct buf *out)
{
	const struct batch_record *rec = records_of(w);
	const struct lease *lease = leases_of(w);

	for (uint32_t next; first < end; first = next) {
		next = first + 1;
		while (next < end && rec[next].partition == rec[first].partition &&
		       rec[next].off == rec[next - 1].off + 1 &&
		       !strcmp(lease[next].token, lease[first].token))
			next++;
		buf_printf(out, "%s %s %u %lld..%lld lease=%s%s\n", verb, w->work->options->topic,
			   rec[first].partition, (long long)rec[first].off,
			   (long long)rec[next - 1].off + 1, lease[first].token, options);
	}
}

/* ---- Renewals ---- */

/* If this fails, the job's acknowledgment reports that the lease has ended. */
void worker_renew(struct worker *w)
{
	struct refusal r = { 0 };

	pthread_mutex_lock(&w->lock);
	if (w->renewal.len)
		mount_write(&w->work->mount, &w->renewal, &r, "groups/%s/ack",
			    w->work->options->group);
	if (r.err == ESTALE)
		buf_reset(&w->renewal);
	pthread_mutex_unlock(&w->lock);
}

/* The queue's lease.ms can change while the workers run. Returns -1 if it is unknown. */
static int read_lease_ms(const struct work *all)
{
	struct refusal r = { 0 };
	struct buf config = { 0 };
	int lease_ms = -1;

	if (mount_read(&all->mount, &config, &r, "groups/%s/config", all->options->group))
		lease_ms = (int)word_uint(text_setting(&config, "lease.ms"));
	buf_fini(&config);
	return lease_ms;
}

/* Renews three times per lease. */
void work_update_renew_interval(struct work *all)
{
	const int lease_ms = read_lease_ms(all);

	if (lease_ms >= 0)
		all->renew_ms =
			lease_ms ? MIN(MAX(lease_ms / 3, RENEW_MIN_MS), RENEW_MS) : RENEW_MS;
}

static void set_renewal(struct worker *w, uint32_t first, uint32_t end)
{
	pthread_mutex_lock(&w->lock);
	buf_fini(&w->renewal);
	if (w->work->options->renews)
		put_acks(w, "renew", first, end, "", &w->renewal);
	pthread_mutex_unlock(&w->lock);
}

/* ---- Acknowledgments ---- */

/* Writes w->text to `ack`. */
static bool write_ack(struct worker *w)
{
	ssize_t r;

	w->refusal = (struct refusal){ 0 };
	r = mount_file_write(w->ack, w->text.data, w->text.len, MOUNT_POS_CURRENT, &w->refusal);
	if (r != -ENOTCONN)
		return r >= 0;
	w->refusal = (struct refusal){ 0 };
	return mount_write(&w->work->mount, &w->text, &w->refusal, "groups/%s/ack",
			   w->work->options->group);
}

static bool send_acks(struct worker *w, bool is_repeatable)
{
	if (buf_err(&w->text))
		return refuse(&w->refusal, ENOMEM, "out of memory");
	for (bool is_repeated = false; !write_ack(w); is_repeated = true) {
		/* Unlike `accept`, the other verbs fail once they have taken effect. */
		if (is_repeated && w->refusal.err == ESTALE && !is_repeatable)
			break;
		if (!worker_awaits_broker(w))
			return false;
		worker_keep_stream(w);
	}
	w->outage = (struct outage){};
	return true;
}

/* Names the cause of a lease that has ended during its job, if that is known. */
static void explain_lost_lease(const struct worker *w, const struct work_job *job,
			       bool was_disconnected)
{
	if (was_disconnected)
		work_report(job, "the lease ended while the connection to the broker was lost", "");
	else if (!w->work->options->renews && read_lease_ms(w->work) > 0)
		work_report(job, "use --renew if jobs take longer than the queue's lease.ms", "");
}

/* Returns false if the stream must be closed. One lease that has ended fails a whole write, so the
 * records are then acknowledged one by one. */
static bool acknowledge(struct worker *w, const char *verb, uint32_t first, uint32_t end,
			const char *options)
{
	for (uint32_t cnt = ACK_CNT_MAX; first < end;) {
		const struct work_job job = job_at(w, first);

		cnt = MIN(cnt, end - first);
		buf_reset(&w->text);
		put_acks(w, verb, first, first + cnt, options, &w->text);
		if (send_acks(w, !strcmp(verb, "accept"))) {
			first += cnt;
			continue;
		}
		if (w->refusal.err == ESTALE && cnt > 1) {
			cnt = 1;
			continue;
		}
		if (w->refusal.err == ESTALE && strstr(w->refusal.detail, "a dead letter"))
			work_report(&job, "not acknowledged: ", "it has become a dead letter");
		else
			work_report(&job,
				    "not acknowledged, so it may run again: ", w->refusal.detail);
		if (w->refusal.err != ESTALE)
			return false;
		explain_lost_lease(w, &job,
				   mount_file_has_ended(w->stream) ||
					   mount_stream_loss_cnt(w->stream) != w->loss_cnt);
		first++;
	}
	return true;
}

/* ---- Retries with --once ---- */

void work_configure_queue(struct work *all, const struct buf *config)
{
	const uint64_t max = word_uint(text_setting(config, "max.deliveries"));
	const int64_t ms = (int64_t)word_uint(text_setting(config, "redelivery.backoff.ms"));
	const uint64_t leases_max = word_uint(text_setting(config, "max.leases"));

	if (max)
		all->retry_wait_ms = LETTER_MS + backoff_nth_ms((uint32_t)MIN(max - 1, 64U), ms,
								MAX(ms, BACKOFF_MAX_MS));
	all->parked_max = (uint32_t)MIN(leases_max / 2 / all->options->job_cnt, PARKED_MAX);
}

static int compare_places(const void *a, const void *b)
{
	const struct batch_record *x = a, *y = b;

	if (x->partition != y->partition)
		return x->partition < y->partition ? -1 : 1;
	return (x->off > y->off) - (x->off < y->off);
}

static void note_failed(struct work *all, const struct batch_record *rec)
{
	struct batch_record *copy, **stored;

	if (!all->options->is_once || all->retry_wait_ms)
		return;
	copy = malloc(sizeof(*copy));
	if (copy)
		*copy = *rec;
	pthread_mutex_lock(&all->lock);
	stored = copy ? (struct batch_record **)tsearch(copy, &all->failed, compare_places) : NULL;
	if (!stored || *stored != copy)
		free(copy);
	pthread_mutex_unlock(&all->lock);
	if (!stored)
		work_fail(all, "out of memory");
}

static bool has_failed(struct work *all, const struct batch_record *rec)
{
	bool has;

	pthread_mutex_lock(&all->lock);
	has = tfind(rec, &all->failed, compare_places);
	pthread_mutex_unlock(&all->lock);
	return has;
}

/* If too many leases are parked, the job instead waits for as long as the run has lasted. It then
 * comes back only a few times, however long the run is. */
static bool park(struct worker *w, uint32_t idx)
{
	const int64_t run_ms = clock_read_ms(CLOCK_REALTIME) - w->work->once.start_ms;
	char delay[40];

	if (w->parked_cnt < w->work->parked_max) {
		w->parked_cnt++;
		put_acks(w, "return", idx, idx + 1, "", &w->parked);
		return true;
	}
	snprintf(delay, sizeof(delay), " delay.ms=%lld", (long long)MAX(run_ms, IDLE_MAX_MS));
	return acknowledge(w, "release", idx, idx + 1, delay);
}

/* The close releases whatever this cannot return. */
void worker_unpark(struct worker *w)
{
	struct word line;

	for (size_t pos = 0; text_line(&w->parked, &pos, &line);) {
		buf_reset(&w->text);
		buf_put(&w->text, line.text, line.len);
		if (!write_ack(w) && w->refusal.err != ESTALE)
			break;
	}
	buf_fini(&w->parked);
	w->parked_cnt = 0;
}

bool worker_awaits_retry(struct worker *w)
{
	struct work *all = w->work;
	const int64_t now_ms = clock_read_ms(CLOCK_MONOTONIC);
	struct once_rest rest = { .has_idle = true };
	struct refusal r = {};

	w->idle_ms = w->idle_ms ?: now_ms;
	if (now_ms - w->idle_ms >= all->retry_wait_ms ||
	    (once_count(&all->once, &rest, &r) && !rest.has_idle))
		return false;
	work_await(all, -1, (int)MIN(MAX((now_ms - w->idle_ms) / 4, IDLE_MIN_MS), IDLE_MAX_MS));
	return true;
}

/* ---- Jobs ---- */

/* The lease is the last field of a line, and follows the deliveries. */
static bool parse_lease(struct word line, struct lease *ret)
{
	static const char field[] = ",\"deliveries\":";
	const size_t tail = MIN(line.len, (size_t)64);
	const char *at = memmem(line.text + line.len - tail, tail, field, strlen(field));
	struct word rest = { at, at ? (size_t)(line.text + line.len - at) : 0 };

	*ret = (struct lease){ .line = line };
	if (!word_take_prefix(&rest, field))
		return false;
	ret->deliveries = word_uint(word_take_item(&rest, ','));
	if (!word_take_prefix(&rest, "\"lease\":\"") || rest.len != sizeof(ret->token) + 1)
		return false;
	memcpy(ret->token, rest.text, sizeof(ret->token) - 1);
	return true;
}

static bool add_job(struct worker *w, struct word line)
{
	const size_t start = w->input.len;
	struct batch_record rec;
	struct lease lease;
	bool good;

	if (!parse_lease(line, &lease))
		return refuse(&w->refusal, EMEDIUMTYPE, "the mode of the group has changed");
	if (!batch_parse(line, w->work->batch->is_json, &w->input, &w->arena, &rec))
		return refuse(&w->refusal, EBADMSG, "cannot decode a record");
	buf_put(&w->records, &rec, sizeof(rec));
	buf_put(&w->leases, &lease, sizeof(lease));
	if (buf_err(&w->records) || buf_err(&w->leases) || buf_err(&w->input))
		return refuse(&w->refusal, ENOMEM, "out of memory");
	if (!has_failed(w->work, &rec))
		return true;
	good = park(w, lease_cnt(w) - 1);
	w->records.len -= sizeof(rec);
	w->leases.len -= sizeof(lease);
	w->input.len = start;
	return good;
}

static bool release(struct worker *w, uint32_t idx)
{
	const struct work_job job = job_at(w, idx);
	char reason[REASON_LEN + 16];

	work_report(&job, w->failure, "");
	note_failed(w->work, &records_of(w)[idx]);
	snprintf(reason, sizeof(reason), " reason=%s", w->reason);
	return acknowledge(w, "release", idx, idx + 1, reason);
}

/* Runs the command on the records from `first` on, and returns how many it has got. */
static enum work_outcome run_next(struct worker *w, uint32_t first, struct word *input,
				  uint32_t *ret_cnt)
{
	struct work_job job = job_at(w, first);
	char text[FAILURE_LEN + 200];

	job.group = w->work->options->group;
	*ret_cnt = 1;
	if (!w->size.max) {
		if (worker_parse(w, leases_of(w)[first].line, &job))
			return worker_run(w, &job, NULL);
		work_fail(w->work, w->refusal.detail);
		return WORK_INTERRUPTED;
	}
	*ret_cnt = batch_choose(&w->size, records_of(w) + first, lease_cnt(w) - first, &input->len);
	if (*ret_cnt)
		return worker_run(w, &job, input);
	snprintf(text, sizeof(text), "stopped at %s %u %lld; " BATCH_NEEDS_JSON_TEXT, job.topic,
		 job.partition, (long long)job.record.offset);
	work_fail(w->work, text);
	return WORK_INTERRUPTED;
}

bool worker_process_jobs(struct worker *w)
{
	struct word line, input;
	uint32_t first = 0, cnt;
	bool good = true;

	buf_reset(&w->records);
	buf_reset(&w->leases);
	buf_reset(&w->input);
	w->loss_cnt = mount_stream_loss_cnt(w->stream);
	w->idle_ms = 0;
	for (size_t pos = 0; good && text_line(&w->lines, &pos, &line);)
		good = add_job(w, line);
	input = word_of_buf(&w->input);
	while (good && first < lease_cnt(w) && !w->work->is_stopped) {
		enum work_outcome outcome;

		set_renewal(w, first, lease_cnt(w));
		outcome = run_next(w, first, &input, &cnt);
		set_renewal(w, 0, 0);
		if (outcome == WORK_INTERRUPTED)
			break;
		(outcome == WORK_DONE ? batch_on_success : batch_on_failure)(&w->size, cnt);
		if (outcome == WORK_FAILED && cnt > 1)
			continue;
		good = outcome == WORK_DONE ? acknowledge(w, "accept", first, first + cnt, "")
					    : release(w, first);
		first += cnt;
		input.text += w->size.max ? input.len : 0;
	}
	return good && acknowledge(w, "return", first, lease_cnt(w), "");
}
