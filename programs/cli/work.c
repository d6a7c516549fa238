/* The workers and the main thread of `topicfs work`. work_impl.h has the overview. */
#include "programs/cli/child.h"
#include "programs/cli/commands.h"
#include "programs/cli/pipe_impl.h"
#include "programs/cli/reach.h"
#include "programs/cli/work_commit.h"
#include "programs/cli/work_impl.h"
#include "shared/client/text.h"

#include "lib/protocol/files.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

#define READ_LEN (32 * KIB)
/* After a signal, the process waits this long for a silent gateway. */
#define STOP_SILENCE_MS 3000
#define STOP_TICK_NS 100000000
#define STOPPED_EARLY "stopped by a signal before the last record"

/* ---- Consumer groups ---- */

/* The broker has counted the delivery already. A seek by the member resets the count. */
static void on_group_job_interrupted(struct worker *w, const struct work_job *job)
{
	const struct mount *m = &w->work->mount;

	buf_reset(&w->text);
	if (!mount_read(m, &w->text, &w->refusal, "groups/%s/config", job->group) ||
	    !word_uint(text_setting(&w->text, "max.deliveries")))
		return;
	buf_reset(&w->text);
	buf_printf(&w->text, "%s %u %lld\n", job->topic, job->partition,
		   (long long)job->record.offset);
	if (!mount_write(m, &w->text, &w->refusal, "groups/%s/seek", job->group))
		work_report(job, "the delivery counts after all: ", w->refusal.detail);
}

/* Without max.deliveries, the broker would return the record at once, and forever. */
static void on_group_job_failed(struct worker *w, const struct work_job *job)
{
	struct buf config = { 0 };
	char text[FAILURE_LEN + 200];

	work_report(job, w->failure, "");
	/* If the setting is unknown, the record's next failure decides. */
	w->must_rejoin =
		mount_read(&w->work->mount, &config, &w->refusal, "groups/%s/config", job->group);
	if (w->must_rejoin && !word_uint(text_setting(&config, "max.deliveries"))) {
		snprintf(text, sizeof(text),
			 "stopped at %s %u %lld, which is not committed; fix the command, or set "
			 "the "
			 "group's max.deliveries to retry such records and then skip them",
			 job->topic, job->partition, (long long)job->record.offset);
		work_fail(w->work, text);
	}
	buf_fini(&config);
}

static bool process_in_group(struct worker *w, const struct work_job *job)
{
	const enum work_outcome outcome = worker_run(w, job, NULL);

	if (outcome != WORK_DONE) {
		(outcome == WORK_FAILED ? on_group_job_failed : on_group_job_interrupted)(w, job);
		return false;
	}
	do {
		worker_keep_stream(w);
		if (work_commit(&w->work->mount, job, w->topic_instance, &w->refusal)) {
			w->outage = (struct outage){ 0 };
			return true;
		}
	} while (worker_awaits_broker(w));
	work_report(job, "not committed, so it may run again: ", w->refusal.detail);
	return false;
}

/* ---- A worker ---- */

/* Processes the complete records in w->lines. Returns false if the stream must be closed. */
static bool process(struct worker *w)
{
	const struct work_options *o = w->work->options;
	struct word line;
	bool good = true;

	w->work->unacknowledged_cnt++;
	if (w->work->is_queue)
		good = worker_process_jobs(w);
	for (size_t pos = 0; good && !w->work->is_queue && text_line(&w->lines, &pos, &line);) {
		struct work_job job = { .group = o->group, .topic = o->topic };

		good = worker_parse(w, line, &job) && process_in_group(w, &job);
	}
	w->work->unacknowledged_cnt--;
	buf_reset(&w->lines);
	return good;
}

static bool open_files(struct worker *w)
{
	const struct work_options *o = w->work->options;
	const struct mount *m = &w->work->mount;
	char path[FILES_PATH_LEN], records[24] = "";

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
	if (w->size.max)
		snprintf(records, sizeof(records), ",records=%u", w->size.max);
	snprintf(path, sizeof(path), "groups/%s/topics/%s@commit=manual%s%s.json", o->group,
		 o->topic, o->is_once ? ",until=end" : "", records);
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
	while (!worker_resume(w, &w->refusal)) {
		if (!w->work->is_stopped && worker_awaits_broker(w))
			continue;
		/* A new open finds out whether the error lasts. */
		w->must_rejoin = true;
		return false;
	}
	return true;
}

static bool has_whole_lines(const struct worker *w)
{
	return w->lines.len && w->lines.data[w->lines.len - 1] == '\n';
}

/* A read returns the records of one partition, so a batch can need several. */
static bool wants_more(const struct worker *w)
{
	return !has_whole_lines(w) || (!w->work->is_stopped && w->lines.len < BATCH_INPUT_MAX &&
				       text_line_cnt(&w->lines) < w->size.max);
}

static size_t read_len(const struct worker *w)
{
	if (w->size.max)
		return FILES_DATA_MAX;
	/* A read of one byte starts a single record. */
	return w->work->is_queue || w->lines.len ? MAX(READ_LEN, w->lines.len) : 1;
}

/* Runs jobs until the workers must stop, or this one has caught up with --once. Returns false after
 * an error, which it leaves in w->refusal. */
static bool serve(struct worker *w)
{
	const struct work_options *o = w->work->options;

	/* A record that has been started counts as delivered, so it is not dropped. */
	while (!w->work->is_stopped || w->lines.len) {
		const ssize_t len = wants_more(w) ? mount_file_read(w->stream, &w->lines,
								    read_len(w), &w->refusal)
						  : -EAGAIN;

		if (len > 0) {
			retry_reset(&w->retry);
		} else if ((!len || len == -EAGAIN) && has_whole_lines(w)) {
			if (!process(w))
				return false;
		} else if (len == -EAGAIN || len == -EINTR) {
			work_await(w->work, mount_file_poll_fd(w->stream), -1);
		} else if ((len == -ENOTCONN || len == -ECONNABORTED) && worker_must_resume(w)) {
			if (!reconnect(w))
				return false;
		} else if (len < 0) {
			/* The close would count a delivery for the records of the earlier reads. */
			const struct refusal cause = w->refusal;

			if (has_whole_lines(w) && process(w))
				w->refusal = cause;
			return false;
		} else if (!o->is_once) {
			return refuse(&w->refusal, ENOTCONN, "the broker has stopped");
		} else if (!w->work->is_queue || !worker_awaits_retry(w)) {
			/* A waiting read also returns 0 when the broker stops. */
			return mount_permits(&w->work->mount, F_OK, &w->refusal, "groups/%s/config",
					     o->group);
		}
	}
	return true;
}

/* A new stream has later ends, so a run that keeps failing jobs could otherwise go on forever. */
static bool has_caught_up(const struct work *all)
{
	struct once_rest rest;

	return all->options->is_once && once_count(&all->once, &rest, &(struct refusal){}) &&
	       !rest.cnt;
}

static void close_files(struct worker *w)
{
	const struct refusal cause = w->refusal;

	worker_unpark(w);
	w->refusal = cause;
	mount_file_close(w->stream);
	mount_file_close(w->ack);
	w->stream = w->ack = NULL;
	buf_reset(&w->lines);
}

static void *work(void *worker)
{
	struct worker *w = worker;
	struct work *all = w->work;
	unsigned rejoin_cnt = 0;

	while (!all->is_stopped) {
		bool is_open = open_files(w), is_done = is_open && serve(w);

		close_files(w);
		if (all->is_stopped ||
		    (is_done && (all->is_queue || !once_has_orphans(&all->once, &rejoin_cnt))))
			break;
		if (is_done)
			continue;
		/* ESTALE also has causes that lose nothing, such as a worker's timeout. */
		if (w->refusal.err == ESTALE && strstr(w->refusal.detail, "retention "))
			all->has_lost_jobs = true;
		if (w->must_rejoin) {
			w->must_rejoin = false;
			if (has_caught_up(all))
				break;
			continue;
		}
		/* EIO concerns one partition, and the others still deliver. */
		if (w->refusal.err == EIO && !all->options->is_once)
			retry_report(&w->retry, "work", &w->refusal);
		else if (!retry_allows(&w->retry, "work", &all->mount, &w->refusal, !is_open))
			work_fail(all, w->refusal.detail);
		work_await(all, -1, RETRY_MS);
	}
	buf_fini(&w->lines);
	buf_fini(&w->arena);
	buf_fini(&w->text);
	buf_fini(&w->records);
	buf_fini(&w->leases);
	buf_fini(&w->input);
	eventfd_write(all->ended_fd, 1);
	return NULL;
}

/* ---- The command ---- */

static bool check_mode(const struct work *all, const struct buf *config, struct refusal *r)
{
	const struct work_options *o = all->options;

	if (!all->is_queue && o->renews)
		return refuse(r, EINVAL, "--renew needs a queue, and %s has no mode=queue",
			      o->group);
	if (!all->is_queue && all->batch->batch_cnt && o->job_cnt > 1)
		return refuse(
			r, EINVAL,
			"--batch with --jobs needs a queue; in a consumer group, start several "
			"workers instead");
	if (all->is_queue &&
	    (all->batch->attempt_cnt || all->batch->has_dead_letters || all->batch->failure_max))
		return refuse(r, EINVAL,
			      "%s is a queue, so set its max.deliveries in place of --attempts, "
			      "--dead-letters and --max-failures",
			      o->group);
	if (all->is_queue && !all->batch->batch_cnt &&
	    word_uint(text_setting(config, "max.poll.records")) > 1)
		return refuse(r, EINVAL,
			      "%s has max.poll.records above 1, so one job would hold up others",
			      o->group);
	return true;
}

/* A missing group becomes a consumer group. */
static bool read_config(const struct work *all, struct buf *out, struct refusal *r)
{
	const struct work_options *o = all->options;

	if (mount_read(&all->mount, out, r, "groups/%s/config", o->group))
		return true;
	if (r->err != ENOENT || !check_mode(all, out, r))
		return false;
	return (mount_mkdir(&all->mount, r, "groups/%s", o->group) || r->err == EEXIST) &&
	       mount_read(&all->mount, out, r, "groups/%s/config", o->group);
}

static bool check_topic(const struct work *all, struct refusal *r)
{
	const char *topic = all->options->topic;

	if (!mount_permits(&all->mount, R_OK, r, "topics/%s/all", topic))
		return r->err == ENOENT && refuse(r, ENOENT, "the topic %s does not exist", topic);
	return !all->mount.pool->is_read_only ||
	       refuse(r, EROFS, "%s is mounted read-only, so no job could be acknowledged",
		      all->mount.dir);
}

static bool set_up(struct work *all, struct refusal *r)
{
	const struct work_options *o = all->options;
	struct buf config = {};
	bool good = child_can_run(o->argv[0], r) &&
		    reach_any_broker(&all->mount, o->broker, &o->bridge, r) &&
		    check_topic(all, r) && read_config(all, &config, r);

	all->once.is_queue = all->is_queue =
		good && word_is(text_setting(&config, "mode"), "queue");
	good = good && check_mode(all, &config, r);
	if (all->is_queue)
		work_configure_queue(all, &config);
	buf_fini(&config);
	if (good && all->batch->batch_cnt && !all->is_queue)
		pipe_main(all->batch, &all->mount);
	return good && (!o->is_once || once_begin(&all->once, &all->mount, o->group, o->topic, r));
}

/* The first signal lets the running jobs finish, and the second one does not. This is a thread of
 * its own, because all others may be waiting for a gateway. */
static void *watch_signals(void *arg)
{
	struct work *all = arg;
	int number;

	child_await_stop_signal();
	if (all->options->is_once)
		work_fail(all, STOPPED_EARLY);
	work_stop(all);
	sigwait(&all->signals, &number);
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
			work_update_renew_interval(all);
		if (poll(&p, 1, all->options->renews ? all->renew_ms : -1) < 0)
			continue;
		for (uint32_t i = 0; all->options->renews && i < worker_cnt; i++)
			worker_renew(&workers[i]);
		if (p.revents && !eventfd_read(all->ended_fd, &ended))
			cnt -= ended;
	}
}

int cmd_work(const struct work_options *options)
{
	struct work all = { .options = options,
			    .batch = &CONTAINER_OF(options, const struct options, work)->pipe,
			    .lock = PTHREAD_MUTEX_INITIALIZER,
			    .renew_ms = RENEW_MS,
			    .stop_fd = eventfd(0, EFD_CLOEXEC),
			    .ended_fd = eventfd(0, EFD_CLOEXEC) };
	const uint32_t batch_cnt = MIN(all.batch->batch_cnt, WORK_LEASES_MAX);
	struct refusal refusal = { 0 };
	struct worker *workers;
	uint32_t cnt = 0;
	pthread_t watcher;
	bool can_start;

	if (!set_up(&all, &refusal)) {
		work_fail(&all, refusal.detail);
		return EXIT_FAILURE;
	}
	/* If SIGCHLD is ignored, waitpid() gets no status. */
	sigaction(SIGCHLD, &(struct sigaction){ .sa_handler = SIG_DFL }, NULL);
	all.signals = child_stop_signals();
	sigprocmask(SIG_BLOCK, &all.signals, NULL);
	can_start = all.ended_fd >= 0 && !pthread_create(&watcher, NULL, watch_signals, &all);
	workers = calloc(options->job_cnt, sizeof(*workers));
	for (; workers && can_start && cnt < options->job_cnt; cnt++) {
		workers[cnt] = (struct worker){ .work = &all,
						.size = { batch_cnt, batch_cnt },
						.lock = PTHREAD_MUTEX_INITIALIZER };
		if (pthread_create(&workers[cnt].thread, NULL, work, &workers[cnt]))
			break;
	}
	if (cnt < options->job_cnt)
		work_fail(&all, "not enough resources for that many jobs");
	supervise(&all, workers, cnt);
	while (cnt)
		pthread_join(workers[--cnt].thread, NULL);
	free(workers);
	/* A scheduler sees only the exit status. */
	if (options->is_once && all.is_stopped)
		work_fail(&all, STOPPED_EARLY);
	if (options->is_once && all.has_lost_jobs)
		work_fail(&all, "reached the last record, but some jobs were deleted unprocessed");
	/* The signal thread still uses `all`. */
	if (options->is_once && !all.has_failed)
		exit(once_finish(&all.once, "work", &all.is_stopped));
	exit(all.has_failed ? EXIT_FAILURE : EXIT_SUCCESS);
}
