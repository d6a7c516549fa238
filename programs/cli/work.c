/*
 * `topicfs work` runs a command for each record of a queue or a consumer group.
 *
 * Each of the --jobs threads is a worker with its own stream, so a record is leased only when a
 * thread is free for it. A worker acknowledges every record explicitly before it reads again. If it
 * cannot, it closes the stream instead, which ends the lease.
 *
 * In a consumer group, each worker is a member. It reads one record at a time, so that it can give
 * up a partition after each job, and commits the record if the job succeeds. Otherwise it closes
 * the stream. With max.deliveries the broker then retries the record, and without it `work` stops.
 *
 * A stream roams (programs/client/mount.h), so a lost connection ends neither its member nor its
 * lease. The worker resumes it at once, even during a job, and repeats an unanswered
 * acknowledgment.
 *
 * With --renew, the main thread renews the lease of every running job.
 */
#include "daemon/config/commands.h"
#include "programs/cli/child.h"
#include "programs/cli/outage.h"
#include "programs/cli/reach.h"
#include "programs/cli/work_commit.h"
#include "programs/cli/work_job.h"
#include "programs/client/text.h"

#include "lib/protocol/files.h"
#include "lib/protocol/roaming.h"
#include "lib/record/json.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

#define READ_LEN (32 * KIB)
#define RENEW_MS 5000
#define RENEW_MIN_MS 10
/* After a signal, the process waits this long for a silent gateway. */
#define STOP_SILENCE_MS 3000
#define STOP_TICK_NS 100000000
#define FAILURE_LEN 300
#define REASON_LEN (FAILURE_LEN + 2 + CHILD_ERRORS_LEN)

struct work {
	const struct work_options *options;
	struct mount mount;
	int stop_fd;  /* readable once no more jobs may start */
	int ended_fd; /* counts the workers that have ended */
	sigset_t signals;
	atomic_bool is_stopped, has_failed, has_lost_jobs;
	atomic_uint running_cnt, unacknowledged_cnt; /* of jobs; the second includes the first */
	int renew_ms;
	bool is_queue;
};

struct worker {
	struct work *work;
	pthread_t thread;
	struct mount_file *stream, *ack;
	struct roaming_id
		stream_id;	 /* of the previous stream, whose member the next one replaces */
	uint64_t topic_instance; /* in a group, from before the stream was opened */
	bool must_rejoin;	 /* the stream is closed, but not because of `refusal` */
	struct buf lines, arena, text;
	struct refusal refusal;
	struct retry retry;
	struct outage outage;
	char reason[REASON_LEN]; /* why the last job has failed */
	pthread_mutex_t lock;	 /* guards `renewal` */
	struct buf renewal;	 /* the line for `ack`; empty unless a job is running */
};

static void stop(struct work *all)
{
	all->is_stopped = true;
	eventfd_write(all->stop_fd, 1);
}

/* Reports a permanent error, and stops all workers. */
static void fail(struct work *all, const char *text)
{
	if (!atomic_exchange(&all->has_failed, true))
		fprintf(stderr, "topicfs work: %s\n", text);
	stop(all);
}

/* Waits for a descriptor, which may be -1, or until the workers must stop. */
static void await(const struct work *all, int fd, int timeout_ms)
{
	struct pollfd p[] = { { all->stop_fd, POLLIN, 0 }, { fd, POLLIN, 0 } };

	poll(p, ARRAY_CNT(p), timeout_ms);
}

/* ---- Lost connections ---- */

static bool must_resume(const struct worker *w)
{
	return mount_stream_roams(w->stream) && mount_file_has_ended(w->stream);
}

static bool resume(struct worker *w, struct refusal *r)
{
	const bool good = mount_stream_resume(w->stream, r);

	if (good)
		w->outage = (struct outage){ 0 };
	return good;
}

/* As work_keeper.keep. */
static int keep_stream(void *worker)
{
	struct worker *w = worker;
	struct refusal r = { 0 };

	if (!must_resume(w) || resume(w, &r))
		return mount_stream_end_fd(w->stream);
	if (outage_is_cause(&r))
		outage_note(&w->outage, &w->retry, "work", &w->work->mount, &r);
	return -1;
}

/* Returns true after a pause if a request has failed in an outage that the stream can survive. A
 * process that is stopping waits only for a short one. */
static bool awaits_broker(struct worker *w)
{
	const struct mount *m = &w->work->mount;

	if (!mount_stream_roams(w->stream) || !outage_is_cause(&w->refusal) ||
	    (w->work->is_stopped && outage_has_lasted(&w->outage, m)))
		return false;
	outage_note(&w->outage, &w->retry, "work", m, &w->refusal);
	poll(NULL, 0, RETRY_MS);
	return true;
}

/* ---- One record ---- */

static bool parse(struct worker *w, struct word line, struct work_job *ret, struct word *ret_lease)
{
	char message[JSON_ERR_LEN];
	struct scan_value name, value;
	struct json_record decoded;
	uint64_t offset = 0;
	struct scan s;

	buf_reset(&w->arena);
	if (json_get_record(line.text, line.len, &w->arena, &decoded, message, sizeof(message)))
		return refuse(&w->refusal, EBADMSG, "cannot decode a record: %s", message);
	json_record_view(&decoded, &w->arena, &ret->record);
	ret->partition = decoded.partition;
	scan_init(&s, line.text, line.len);
	scan_open(&s, '{');
	while (scan_member(&s, &name) && scan_value(&s, &value)) {
		if (scan_is(&name, "offset"))
			scan_uint(&value, INT64_MAX, &offset);
		else if (scan_is(&name, "deliveries"))
			scan_uint(&value, UINT32_MAX, &ret->deliveries);
		else if (scan_is(&name, "lease"))
			*ret_lease = (struct word){ value.text, value.len };
	}
	ret->record.offset = (int64_t)offset;
	return w->work->is_queue == (ret_lease->len > 0) ||
	       refuse(&w->refusal, EMEDIUMTYPE, "the mode of the group has changed");
}

static void report(const struct work_job *job, const char *what, const char *detail)
{
	char delivery[40] = "";

	if (job->deliveries)
		snprintf(delivery, sizeof(delivery), ", delivery %llu",
			 (unsigned long long)job->deliveries);
	fprintf(stderr, "topicfs work: %s %u %lld%s: %s%s\n", job->topic, job->partition,
		(long long)job->record.offset, delivery, what, detail);
}

/* Returns whether the job has succeeded. A command that cannot start would fail every record. */
static bool run(struct worker *w, const struct work_job *job)
{
	const struct work_keeper keeper = { keep_stream, w };
	char *const *argv = w->work->options->argv;
	char text[FAILURE_LEN] = "", errors[CHILD_ERRORS_LEN] = "";
	int status;

	w->work->running_cnt++;
	status = work_job_run(job, argv, mount_stream_roams(w->stream) ? &keeper : NULL, errors);
	w->work->running_cnt--;
	if (status < 0) {
		snprintf(text, sizeof(text), "cannot run %.200s: %s", argv[0], strerror(-status));
		if (status == -EAGAIN || status == -ENOMEM)
			report(job, text, "");
		else
			fail(w->work, text);
	} else if (status) {
		child_describe(status, text, sizeof(text));
		report(job, text, "");
	}
	snprintf(w->reason, sizeof(w->reason), "%s%s%s", text, *errors ? ": " : "", errors);
	w->reason[strcspn(w->reason, "\n")] = '\0';
	return !status;
}

static void put_ack(struct buf *out, const char *verb, const struct work_job *job,
		    struct word lease, const char *reason)
{
	buf_reset(out);
	buf_printf(out, "%s %s %u %lld lease=%.*s%s%s\n", verb, job->topic, job->partition,
		   (long long)job->record.offset, (int)lease.len, lease.text,
		   *reason ? " reason=" : "", reason);
}

/* If this fails, the job's acknowledgment reports that the lease has ended. */
static void renew(struct worker *w)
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
static void update_renew_interval(struct work *all)
{
	const int lease_ms = read_lease_ms(all);

	if (lease_ms >= 0)
		all->renew_ms =
			lease_ms ? MIN(MAX(lease_ms / 3, RENEW_MIN_MS), RENEW_MS) : RENEW_MS;
}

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

static bool acknowledge(struct worker *w, const char *verb, const struct work_job *job,
			struct word lease, const char *reason)
{
	put_ack(&w->text, verb, job, lease, reason);
	if (buf_err(&w->text))
		return refuse(&w->refusal, ENOMEM, "out of memory");
	for (bool is_repeated = false; !write_ack(w); is_repeated = true) {
		/* Unlike `accept`, `release` fails once it has taken effect. */
		if (is_repeated && w->refusal.err == ESTALE && strcmp(verb, "accept") != 0)
			break;
		if (!awaits_broker(w))
			return false;
		keep_stream(w);
	}
	w->outage = (struct outage){ 0 };
	return true;
}

/* Names the cause of a lease that has ended during its job, if that is known. */
static void explain_lost_lease(const struct worker *w, const struct work_job *job,
			       bool was_disconnected)
{
	if (was_disconnected)
		report(job, "the lease ended while the connection to the broker was lost", "");
	else if (!w->work->options->renews && read_lease_ms(w->work) > 0)
		report(job, "use --renew if jobs take longer than the queue's lease.ms", "");
}

/* Without max.deliveries, the broker would return the record at once, and forever. */
static void on_group_job_failed(struct worker *w, const struct work_job *job)
{
	struct buf config = { 0 };
	char text[FAILURE_LEN + 200];

	/* The signal that stops this process may also have reached the command. */
	if (w->work->is_stopped)
		return;
	/* If the setting is unknown, the record's next failure decides. */
	w->must_rejoin =
		mount_read(&w->work->mount, &config, &w->refusal, "groups/%s/config", job->group);
	if (w->must_rejoin && !word_uint(text_setting(&config, "max.deliveries"))) {
		snprintf(text, sizeof(text),
			 "stopped at %s %u %lld, which is not committed; fix the command, or set "
			 "the "
			 "group's max.deliveries to retry such records and then skip them",
			 job->topic, job->partition, (long long)job->record.offset);
		fail(w->work, text);
	}
	buf_fini(&config);
}

static bool process_in_group(struct worker *w, const struct work_job *job)
{
	if (!run(w, job)) {
		on_group_job_failed(w, job);
		return false;
	}
	do {
		keep_stream(w);
		if (work_commit(&w->work->mount, job, w->topic_instance, &w->refusal)) {
			w->outage = (struct outage){ 0 };
			return true;
		}
	} while (awaits_broker(w));
	report(job, "not committed, so it may run again: ", w->refusal.detail);
	return false;
}

/* Returns false if the stream must be closed. */
static bool process(struct worker *w, struct word line)
{
	const struct work_options *o = w->work->options;
	struct work_job job = { .group = o->group, .topic = o->topic };
	const unsigned loss_cnt = mount_stream_loss_cnt(w->stream);
	struct word lease = { 0 };
	const char *verb;

	if (!parse(w, line, &job, &lease))
		return false;
	if (!w->work->is_queue)
		return process_in_group(w, &job);
	pthread_mutex_lock(&w->lock);
	put_ack(&w->renewal, "renew", &job, lease, "");
	pthread_mutex_unlock(&w->lock);
	verb = run(w, &job) ? "accept" : "release";
	pthread_mutex_lock(&w->lock);
	buf_fini(&w->renewal);
	pthread_mutex_unlock(&w->lock);
	if (acknowledge(w, verb, &job, lease, w->reason))
		return true;
	report(&job, "not acknowledged, so it may run again: ", w->refusal.detail);
	if (w->refusal.err == ESTALE)
		explain_lost_lease(w, &job,
				   mount_file_has_ended(w->stream) ||
					   mount_stream_loss_cnt(w->stream) != loss_cnt);
	return w->refusal.err == ESTALE;
}

/* ---- A worker ---- */

static bool open_files(struct worker *w)
{
	const struct work_options *o = w->work->options;
	const struct mount *m = &w->work->mount;
	char path[FILES_PATH_LEN];

	if (w->work->is_queue) {
		w->ack = mount_file_open(m, O_WRONLY, &w->refusal, "groups/%s/ack", o->group);
		if (!w->ack)
			return false;
	} else if (!mount_topic_instance(m, o->topic, &w->topic_instance, &w->refusal)) {
		/* Like any member, this one waits for a deleted topic to be created again. */
		if (w->refusal.err == ENOENT && !o->is_once)
			w->refusal.err = ESTALE;
		return false;
	}
	snprintf(path, sizeof(path), "groups/%s/topics/%s@commit=manual%s.json", o->group, o->topic,
		 o->is_once ? ",until=end" : "");
	/* A local worker cannot move to another broker, so its partitions should not wait for it.
	 */
	w->stream = m->bridge || w->work->is_queue
			    ? mount_stream_open(m, path, &w->stream_id, &w->refusal)
			    : mount_file_open(m, O_RDONLY | O_NONBLOCK, &w->refusal, "%s", path);
	return w->stream;
}

/* Returns false if the stream must be closed. */
static bool reconnect(struct worker *w)
{
	while (!resume(w, &w->refusal)) {
		if (!w->work->is_stopped && awaits_broker(w))
			continue;
		/* A new open finds out whether the error lasts. */
		w->must_rejoin = true;
		return false;
	}
	return true;
}

/* Runs jobs until the workers must stop, or this one has caught up with --once. Returns false after
 * an error, which it leaves in w->refusal. */
static bool serve(struct worker *w)
{
	struct word line;

	/* A record that has been started counts as delivered, so it is processed. */
	while (!w->work->is_stopped || w->lines.len) {
		/* A read of one byte starts a single record. */
		size_t max = w->work->is_queue || w->lines.len ? MAX(READ_LEN, w->lines.len) : 1;
		ssize_t len = mount_file_read(w->stream, &w->lines, max, &w->refusal);

		if (len == -EAGAIN || len == -EINTR) {
			await(w->work, mount_file_poll_fd(w->stream), -1);
			continue;
		}
		if ((len == -ENOTCONN || len == -ECONNABORTED) && must_resume(w)) {
			if (!reconnect(w))
				return false;
			continue;
		}
		/* A waiting read also returns 0 when the broker stops. */
		if (!len && w->work->options->is_once)
			return mount_permits(&w->work->mount, F_OK, &w->refusal, "groups/%s/config",
					     w->work->options->group);
		if (!len)
			refuse(&w->refusal, ENOTCONN, "the broker has stopped");
		if (len <= 0)
			return false;
		retry_reset(&w->retry);
		if (w->lines.data[w->lines.len - 1] != '\n')
			continue;
		for (size_t pos = 0; text_line(&w->lines, &pos, &line);) {
			bool good;

			w->work->unacknowledged_cnt++;
			good = process(w, line);
			w->work->unacknowledged_cnt--;
			if (!good)
				return false;
		}
		buf_reset(&w->lines);
	}
	return true;
}

static void *work(void *worker)
{
	struct worker *w = worker;
	struct work *all = w->work;

	while (!all->is_stopped) {
		bool is_open = open_files(w), is_done = is_open && serve(w);

		mount_file_close(w->stream);
		mount_file_close(w->ack);
		w->stream = w->ack = NULL;
		buf_reset(&w->lines);
		if (is_done || all->is_stopped)
			break;
		/* ESTALE also has causes that lose nothing, such as a worker's timeout. */
		if (w->refusal.err == ESTALE && strstr(w->refusal.detail, "retention "))
			all->has_lost_jobs = true;
		if (w->must_rejoin) {
			w->must_rejoin = false;
			continue;
		}
		/* EIO concerns one partition, and the others still deliver. */
		if (w->refusal.err == EIO && !all->options->is_once)
			retry_report(&w->retry, "work", &w->refusal);
		else if (!retry_allows(&w->retry, "work", &all->mount, &w->refusal, !is_open))
			fail(all, w->refusal.detail);
		await(all, -1, RETRY_MS);
	}
	buf_fini(&w->lines);
	buf_fini(&w->arena);
	buf_fini(&w->text);
	eventfd_write(all->ended_fd, 1);
	return NULL;
}

/* ---- The command ---- */

static bool check_group(struct work *all, struct refusal *r)
{
	const struct work_options *o = all->options;
	struct buf config = { 0 };
	bool good = reach_broker(&all->mount, o->broker, &o->bridge, r) &&
		    mount_read(&all->mount, &config, r, "groups/%s/config", o->group);

	if (r->err == ENOENT)
		good = refuse(
			r, ENOENT,
			"%s has no group %s; create it, and for a queue write mode=queue to its "
			"config",
			o->broker ?: all->mount.dir, o->group);
	all->is_queue = good && word_is(text_setting(&config, "mode"), "queue");
	if (good && !all->is_queue && o->renews)
		good = refuse(r, EINVAL, "--renew needs a queue, and %s has no mode=queue",
			      o->group);
	if (all->is_queue && word_uint(text_setting(&config, "max.poll.records")) > 1)
		good = refuse(r, EINVAL,
			      "%s has max.poll.records above 1, so one job would hold up others",
			      o->group);
	if (good && all->mount.pool->is_read_only)
		good = refuse(r, EROFS, "%s is mounted read-only, so no job could be acknowledged",
			      all->mount.dir);
	good = good && child_can_run(o->argv[0], r);
	buf_fini(&config);
	return good &&
	       (mount_permits(&all->mount, R_OK, r, "topics/%s/all", o->topic) ||
		(r->err == ENOENT && refuse(r, ENOENT, "the topic %s does not exist", o->topic)));
}

/* The first signal lets the running jobs finish, and the second one does not. This is a thread of
 * its own, because all others may be waiting for a gateway. */
static void *watch_signals(void *arg)
{
	struct work *all = arg;
	int number;

	sigwait(&all->signals, &number);
	if (all->options->is_once)
		fail(all, "stopped by a signal before the last record");
	stop(all);
	do {
		number = sigtimedwait(&all->signals, NULL, &(struct timespec){ 0, STOP_TICK_NS });
		if (number > 0) {
			mount_end_session(&all->mount);
			_exit(128 + number);
		}
	} while (!all->mount.bridge || bridge_probe_ms(all->mount.bridge) < STOP_SILENCE_MS ||
		 all->running_cnt);
	if (all->unacknowledged_cnt)
		fputs("topicfs work: the gateway does not respond, so finished jobs may run "
		      "again\n",
		      stderr);
	_exit(all->has_failed ? EXIT_FAILURE : EXIT_SUCCESS);
}

/* Renews leases until all workers have ended. */
static void supervise(struct work *all, struct worker *workers, uint32_t worker_cnt)
{
	struct pollfd p = { all->ended_fd, POLLIN, 0 };
	eventfd_t ended;

	for (uint64_t cnt = worker_cnt; cnt;) {
		if (all->options->renews)
			update_renew_interval(all);
		if (poll(&p, 1, all->options->renews ? all->renew_ms : -1) < 0)
			continue;
		for (uint32_t i = 0; all->options->renews && i < worker_cnt; i++)
			renew(&workers[i]);
		if (p.revents && !eventfd_read(all->ended_fd, &ended))
			cnt -= ended;
	}
}

int cmd_work(const struct work_options *options)
{
	struct work all = { .options = options,
			    .renew_ms = RENEW_MS,
			    .stop_fd = eventfd(0, EFD_CLOEXEC),
			    .ended_fd = eventfd(0, EFD_CLOEXEC) };
	struct refusal refusal = { 0 };
	struct worker *workers;
	uint32_t cnt = 0;
	pthread_t watcher;
	bool can_start;

	if (!check_group(&all, &refusal)) {
		fail(&all, refusal.detail);
		return EXIT_FAILURE;
	}
	/* If SIGCHLD is ignored, waitpid() gets no status. */
	sigaction(SIGCHLD, &(struct sigaction){ .sa_handler = SIG_DFL }, NULL);
	all.signals = child_stop_signals();
	sigprocmask(SIG_BLOCK, &all.signals, NULL);
	can_start = all.ended_fd >= 0 && !pthread_create(&watcher, NULL, watch_signals, &all);
	workers = calloc(options->job_cnt, sizeof(*workers));
	for (; workers && can_start && cnt < options->job_cnt; cnt++) {
		workers[cnt] = (struct worker){ .work = &all, .lock = PTHREAD_MUTEX_INITIALIZER };
		if (pthread_create(&workers[cnt].thread, NULL, work, &workers[cnt]))
			break;
	}
	if (cnt < options->job_cnt)
		fail(&all, "not enough resources for that many jobs");
	supervise(&all, workers, cnt);
	while (cnt)
		pthread_join(workers[--cnt].thread, NULL);
	free(workers);
	/* A scheduler sees only the exit status. */
	if (options->is_once && all.has_lost_jobs)
		fail(&all, "reached the last record, but some jobs were deleted unprocessed");
	/* The signal thread still uses `all`. */
	exit(all.has_failed ? EXIT_FAILURE : EXIT_SUCCESS);
}
