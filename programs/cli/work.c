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
 * A stream ends when its broker restarts. Its lease then gets a duration, so the main
 * thread renews it until the job has ended. With --renew, it renews the lease of every running job.
 */
#include "daemon/config/commands.h"
#include "programs/cli/child.h"
#include "programs/cli/reach.h"
#include "programs/cli/retry.h"
#include "programs/cli/work_commit.h"
#include "programs/cli/work_job.h"
#include "programs/client/text.h"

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
	bool renews;				     /* --renew, or the queue sets no lease.ms */
	int renew_ms;
	bool is_queue;
};

struct worker {
	struct work *work;
	pthread_t thread;
	struct mount_file *stream, *ack;
	uint64_t topic_instance; /* in a group, from before the stream was opened */
	bool must_rejoin;	 /* a job of a group has failed */
	struct buf lines, arena, text;
	struct refusal refusal;
	struct retry retry;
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
	char *const *argv = w->work->options->argv;
	char text[FAILURE_LEN] = "", errors[CHILD_ERRORS_LEN] = "";
	int status;

	w->work->running_cnt++;
	status = work_job_run(job, argv, errors);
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
	if (w->renewal.len && (w->work->options->renews || mount_file_has_ended(w->stream)))
		mount_write(&w->work->mount, &w->renewal, &r, "groups/%s/ack",
			    w->work->options->group);
	if (r.err == ESTALE)
		buf_reset(&w->renewal);
	pthread_mutex_unlock(&w->lock);
}

/* Renews three times per lease. The queue's lease.ms can change while the workers run. */
static void update_renew_interval(struct work *all)
{
	struct refusal r = { 0 };
	struct buf config = { 0 };

	if (mount_read(&all->mount, &config, &r, "groups/%s/config", all->options->group)) {
		int lease_ms = (int)word_uint(text_setting(&config, "lease.ms"));

		all->renew_ms =
			lease_ms ? MIN(MAX(lease_ms / 3, RENEW_MIN_MS), RENEW_MS) : RENEW_MS;
	}
	buf_fini(&config);
}

static bool acknowledge(struct worker *w, const char *verb, const struct work_job *job,
			struct word lease, const char *reason)
{
	ssize_t r;

	put_ack(&w->text, verb, job, lease, reason);
	if (buf_err(&w->text))
		return refuse(&w->refusal, ENOMEM, "out of memory");
	w->refusal = (struct refusal){ 0 };
	r = mount_file_write(w->ack, w->text.data, w->text.len, MOUNT_POS_CURRENT, &w->refusal);
	if (r != -ENOTCONN)
		return r >= 0;
	w->refusal = (struct refusal){ 0 };
	return mount_write(&w->work->mount, &w->text, &w->refusal, "groups/%s/ack",
			   w->work->options->group);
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
	if (work_commit(&w->work->mount, job, w->topic_instance, &w->refusal))
		return true;
	report(job, "not committed, so it may run again: ", w->refusal.detail);
	return false;
}

/* Returns false if the stream must be closed. */
static bool process(struct worker *w, struct word line)
{
	const struct work_options *o = w->work->options;
	struct work_job job = { .group = o->group, .topic = o->topic };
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
	if (w->refusal.err == ESTALE && !o->renews && !mount_file_has_ended(w->stream))
		report(&job, "use --renew if jobs take longer than the queue's lease.ms", "");
	return w->refusal.err == ESTALE;
}

/* ---- A worker ---- */

static bool open_files(struct worker *w)
{
	const struct work_options *o = w->work->options;
	const struct mount *m = &w->work->mount;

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
	w->stream = mount_file_open(m, O_RDONLY | O_NONBLOCK, &w->refusal,
				    "groups/%s/topics/%s@commit=manual%s.json", o->group, o->topic,
				    o->is_once ? ",until=end" : "");
	return w->stream;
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
	all->renews = all->is_queue && !word_uint(text_setting(&config, "lease.ms"));
	all->renews |= o->renews;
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
		if (number > 0)
			_exit(128 + number);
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
		if (poll(&p, 1, all->renews ? all->renew_ms : -1) < 0)
			continue;
		for (uint32_t i = 0; all->renews && i < worker_cnt; i++)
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
	sigemptyset(&all.signals);
	sigaddset(&all.signals, SIGTERM);
	sigaddset(&all.signals, SIGINT);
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
