/* The main loop of `topicfs pipe`. pipe_impl.h has the overview. */
#include "lib/base/clock.h"
#include "programs/cli/child.h"
#include "programs/cli/commands.h"
#include "programs/cli/pipe_impl.h"
#include "programs/cli/reach.h"
#include "shared/client/text.h"

#include "lib/base/time/backoff.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <sys/signalfd.h>
#include <unistd.h>

/* The defaults of --attempts and --max-failures. */
#define ATTEMPTS 3U
#define FAILURES 10U
#define BACKOFF_MAX_MS 60000
/* After a signal, the process gets this many ticks without a running command to exit by itself. */
#define STOP_TICKS 15
#define STOP_TICK_NS 100000000
#define STOPPED_EARLY "stopped by a signal before the end of the input"

/* ---- Failures ---- */

static void back_off(struct pipe *p)
{
	int64_t end_ms = clock_read_ms(CLOCK_MONOTONIC) +
			 backoff_nth_ms(p->s.attempt_cnt - 1, p->backoff_ms, BACKOFF_MAX_MS);

	while (!p->is_stopped && clock_read_ms(CLOCK_MONOTONIC) < end_ms)
		pipe_input_wait(p, -1, end_ms - clock_read_ms(CLOCK_MONOTONIC));
}

static bool give_up(struct pipe *p, const char *reason)
{
	const struct batch_record *rec = &pipe_records(p)[p->s.bad_cnt];

	p->has_failed = true;
	return refuse(&p->refusal, EINVAL, "stopped at %s %u %lld; %s", p->options->from,
		      rec->partition, (long long)rec->off, reason);
}

static const struct batch_record *first_of_partition(const struct pipe *p, uint32_t partition)
{
	const struct batch_record *rec = pipe_records(p);

	while (rec->partition != partition)
		rec++;
	return rec;
}

/* Returns the partition with the most failures, given that the first cnt records have failed. In a
 * tie, the later one wins. */
static uint32_t worst_partition(struct pipe *p, uint32_t cnt)
{
	struct pipe_partition *parts = pipe_partitions(p);
	const struct batch_record *recs = pipe_records(p);
	uint32_t most = recs->partition;

	for (uint32_t i = 0; i < cnt; i++)
		parts[recs[i].partition].bad_cnt = parts[recs[i].partition].failure_cnt;
	for (uint32_t i = 0; i < cnt; i++)
		if (++parts[recs[i].partition].bad_cnt >= parts[most].bad_cnt)
			most = recs[i].partition;
	return most;
}

/* Leaves the record's partition for the rest of the session. The command may be broken, so no
 * record becomes a dead letter before it has succeeded again. */
static bool stall(struct pipe *p, const struct batch_record *rec)
{
	fprintf(stderr,
		"topicfs %s: stopped at %s %u %lld; too many records in a row have failed, so fix "
		"the command, or get past them with a higher --max-failures\n",
		p->name, p->options->from, rec->partition, (long long)rec->off);
	pipe_partitions(p)[rec->partition].is_stalled = true;
	p->s.has_stalled = p->s.is_suspect = true;
	p->failure_cnt = 0;
	return true;
}

static bool refuse_stalled(struct pipe *p)
{
	p->has_failed = true;
	return refuse(&p->refusal, EINVAL, "no other partition of %s has records to process",
		      p->options->from);
}

/* The next record has failed alone. A bad record becomes a dead letter only when a later one has
 * succeeded or there is no later one, so that a broken command does not drain the topic. */
static bool on_record_failed(struct pipe *p)
{
	const struct pipe_options *o = p->options;
	struct pipe_session *s = &p->s;
	const struct batch_record *rec = &pipe_records(p)[s->bad_cnt];

	fprintf(stderr, "topicfs %s: %s %u %lld, attempt %u: %s\n", p->name, o->from,
		rec->partition, (long long)rec->off, ++s->attempt_cnt, p->refusal.detail);
	if (s->attempt_cnt < (o->attempt_cnt ?: ATTEMPTS)) {
		back_off(p);
		return true;
	}
	if (p->refusal.err == ENOBUFS)
		return give_up(p, "its output does not fit into a transaction");
	if (!o->has_dead_letters)
		return give_up(p, "fix the command, or skip such records with --dead-letters");
	p->failure_cnt = MAX(p->failure_cnt, pipe_partitions(p)[rec->partition].failure_cnt);
	/* The last failure may be the only one of a healthy partition. */
	if (p->failure_cnt + s->bad_cnt + 1 >= (o->failure_max ?: FAILURES))
		return stall(p, first_of_partition(p, worst_partition(p, s->bad_cnt + 1)));
	buf_printf(&s->reasons, "%.*s%s%s\n", (int)strcspn(p->refusal.detail, "\n"),
		   p->refusal.detail, *p->errors ? ": " : "", p->errors);
	s->bad_cnt++;
	s->attempt_cnt = 0;
	return !buf_err(&s->reasons) || refuse(&p->refusal, ENOMEM, "out of memory");
}

/* ---- Batches ---- */

/* Returns the number of records in the next batch, which follows the bad records. It is 0 if the
 * next record does not suit the format. */
static uint32_t choose_batch(const struct pipe *p, struct word *ret_input)
{
	const struct batch_record *rec = pipe_records(p);

	*ret_input = (struct word){ (const char *)p->s.in.text.data, 0 };
	for (uint32_t i = 0; i < p->s.bad_cnt; i++)
		ret_input->text += rec++->len;
	return batch_choose(&p->size, rec, pipe_record_cnt(p) - p->s.bad_cnt, &ret_input->len);
}

static void on_committed(struct pipe *p, uint32_t cnt)
{
	p->failure_cnt = p->s.attempt_cnt = 0;
	retry_reset(&p->retry);
	p->outage = (struct outage){ 0 };
	p->s.is_suspect = false;
	batch_on_success(&p->size, cnt);
}

/* The sum of the input's leader epochs, which changes at every election. */
static bool read_epochs(struct pipe *p, uint64_t *ret)
{
	struct word line;

	buf_reset(&p->text);
	if (!mount_read(p->mount, &p->text, &p->refusal, "topics/%s/status", p->options->from))
		return false;
	*ret = 0;
	for (size_t pos = 0; text_line(&p->text, &pos, &line);)
		*ret += word_uint(text_value(line, "epoch"));
	return true;
}

/* Syncs the next cnt records, so that a power loss cannot leave a result without its input. An
 * election before the sync may have lost them, and a new coordinator does not know what this member
 * has read. In that case, the session ends, and the next one reads them again. */
static bool sync_input(struct pipe *p, uint32_t cnt)
{
	uint64_t epochs = p->s.epochs;
	bool has_synced = false;

	for (uint32_t i = 0; p->options->to && i < cnt; i++) {
		const struct batch_record *rec = &pipe_records(p)[i];
		struct pipe_partition *part = &pipe_partitions(p)[rec->partition];
		struct mount_file *f;
		bool good;

		if (rec->off < part->synced_to)
			continue;
		f = mount_file_open(p->mount, O_RDONLY, &p->refusal, "topics/%s/%u",
				    p->options->from, rec->partition);
		good = f && mount_file_sync(f, &p->refusal);
		mount_file_close(f);
		if (!good)
			return false;
		part->synced_to = part->read_to;
		has_synced = true;
	}
	if (has_synced && !read_epochs(p, &epochs))
		return false;
	p->s.is_outdated = epochs != p->s.epochs;
	return !p->s.is_outdated || refuse(&p->refusal, ESTALE, "the input has a new leader");
}

static bool process(struct pipe *p)
{
	struct word input;
	uint32_t cnt = choose_batch(p, &input);
	enum pipe_result r;

	if (!cnt)
		return give_up(p, BATCH_NEEDS_JSON_TEXT);
	r = sync_input(p, p->s.bad_cnt + cnt) ? pipe_run(p, input) : PIPE_ERROR;
	if (r == PIPE_DONE)
		r = pipe_commit(p, cnt);
	if (r == PIPE_DONE)
		on_committed(p, cnt);
	if (r == PIPE_BAD || (r == PIPE_ERROR && p->refusal.err == ETIMEDOUT))
		batch_on_failure(&p->size, cnt);
	if (r == PIPE_BAD && cnt == 1)
		return on_record_failed(p);
	return r != PIPE_ERROR;
}

/* Runs until an error. Returns true if the process must stop, or has caught up with --once. */
static bool serve(struct pipe *p)
{
	struct pipe_session *s = &p->s;

	while (!p->is_stopped) {
		bool is_at_end;

		pipe_input_read(p);
		is_at_end = s->in.is_at_end && !pipe_record_cnt(p);
		/* This also shows that a read of 0 did not come from a stopping broker. */
		if ((pipe_record_cnt(p) || is_at_end) && pipe_verify(p, 0) == PIPE_ERROR)
			return false;
		if (s->has_stalled && (is_at_end || !s->has_others))
			return refuse_stalled(p);
		p->is_at_end = is_at_end;
		if (is_at_end || p->is_stopped)
			break;
		if (pipe_record_cnt(p) > s->bad_cnt) {
			if (!process(p))
				return false;
		} else if (s->in.has_failed) {
			p->refusal = s->in.error;
			return false;
		} else if (s->bad_cnt && s->is_suspect) {
			stall(p, pipe_records(p));
		} else if (s->bad_cnt) {
			if (pipe_reject(p) != PIPE_DONE)
				return false;
		} else if (!s->in.is_at_end) {
			pipe_input_wait(p, -1, INT64_MAX);
		}
	}
	return true;
}

static bool run_sessions(struct pipe *p)
{
	unsigned rejoin_cnt = 0;

	while (!p->is_stopped) {
		bool is_open = pipe_check_topics(p) && read_epochs(p, &p->s.epochs) && pipe_join(p);
		bool is_done = false, is_outdated;

		while (is_open && !(is_done = serve(p)))
			is_open = pipe_reconnect(p);
		is_outdated = p->s.is_outdated;
		pipe_leave(p);
		if (is_done && !(p->is_at_end && once_has_orphans(&p->once, &rejoin_cnt)))
			break;
		if (is_outdated || is_done)
			continue;
		if (p->has_failed || !retry_allows(&p->retry, p->name, p->mount, &p->refusal, true))
			return false;
		/* Instances that have failed together must not join together again. */
		poll(&(struct pollfd){ p->stop_fd, POLLIN, 0 }, 1,
		     RETRY_MS + (int)((clock_read_ms(CLOCK_MONOTONIC) + getpid()) % RETRY_MS));
	}
	return true;
}

/* ---- Signals ---- */

/* The first signal lets a running command finish, and the second one does not. The main thread may
 * be waiting for a broker, and it is safe to exit at any moment. */
static void *watch_signals(void *pipe)
{
	const sigset_t signals = child_stop_signals();
	struct pipe *p = pipe;
	int number;

	child_await_stop_signal();
	p->is_stopped = true;
	eventfd_write(p->stop_fd, 1);
	sigwait(&signals, &number);
	for (unsigned ticks = 0; ticks < STOP_TICKS; ticks += !p->is_running) {
		number = sigtimedwait(&signals, NULL, &(struct timespec){ 0, STOP_TICK_NS });
		if (number > 0)
			break;
	}
	mount_end_session(p->mount);
	if (number > 0)
		_exit(128 + number);
	if (!p->options->is_once)
		_exit(EXIT_SUCCESS);
	dprintf(STDERR_FILENO, "topicfs %s: " STOPPED_EARLY "\n", p->name);
	_exit(EXIT_FAILURE);
}

static bool catch_signals(struct pipe *p)
{
	sigset_t signals = child_stop_signals(), child;
	pthread_t thread;

	/* If SIGCHLD is ignored, waitpid() gets no status. */
	sigaction(SIGCHLD, &(struct sigaction){ .sa_handler = SIG_DFL }, NULL);
	sigemptyset(&child);
	sigaddset(&child, SIGCHLD);
	sigaddset(&signals, SIGCHLD);
	sigprocmask(SIG_BLOCK, &signals, NULL);
	p->child_fd = signalfd(-1, &child, SFD_CLOEXEC | SFD_NONBLOCK);
	p->stop_fd = eventfd(0, EFD_CLOEXEC);
	return (p->child_fd >= 0 && p->stop_fd >= 0 &&
		!pthread_create(&thread, NULL, watch_signals, p) && !pthread_detach(thread)) ||
	       refuse(&p->refusal, ENOMEM, "not enough resources to start");
}

/* A scheduler sees only the exit status of a run with --once. */
static bool is_complete(struct pipe *p)
{
	if (!p->options->is_once)
		return true;
	if (!p->is_at_end)
		return refuse(&p->refusal, EINTR, STOPPED_EARLY);
	return !p->was_stale ||
	       refuse(&p->refusal, ESTALE, "reached the end of %s, but may have missed records",
		      p->options->from);
}

void pipe_main(const struct pipe_options *options, const struct mount *m)
{
	struct pipe p = { .options = options,
			  .name = options->to ? "pipe" : "work",
			  .mount = m,
			  .size = { options->batch_cnt, options->batch_cnt } };
	bool good = catch_signals(&p) && pipe_set_up(&p) && run_sessions(&p) && is_complete(&p);

	if (!good)
		fprintf(stderr, "topicfs %s: %s\n", p.name, p.refusal.detail);
	/* The signal thread still uses `p`. */
	if (good && options->is_once)
		_exit(once_finish(&p.once, p.name, &p.is_stopped));
	_exit(good ? EXIT_SUCCESS : EXIT_FAILURE);
}

int cmd_pipe(const struct pipe_options *options)
{
	struct refusal refusal = {};
	struct mount m;

	if (reach_any_broker(&m, options->broker, &options->bridge, &refusal))
		pipe_main(options, &m);
	fprintf(stderr, "topicfs pipe: %s\n", refusal.detail);
	return EXIT_FAILURE;
}
