/* Runs the command of `topicfs work`, and keeps a worker's stream alive; see work_impl.h. */
#include "programs/cli/work_impl.h"

#include "lib/record/json.h"
#include "programs/cli/child.h"
#include "shared/client/text.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <sys/eventfd.h>
#include <unistd.h>

void work_stop(struct work *all)
{
	all->is_stopped = true;
	eventfd_write(all->stop_fd, 1);
}

void work_fail(struct work *all, const char *text)
{
	if (!atomic_exchange(&all->has_failed, true))
		fprintf(stderr, "topicfs work: %s\n", text);
	work_stop(all);
}

void work_await(const struct work *all, int fd, int timeout_ms)
{
	struct pollfd p[] = { { all->stop_fd, POLLIN, 0 }, { fd, POLLIN, 0 } };

	poll(p, ARRAY_CNT(p), timeout_ms);
}

/* ---- Lost connections ---- */

bool worker_must_resume(const struct worker *w)
{
	return mount_stream_roams(w->stream) && mount_file_has_ended(w->stream);
}

bool worker_resume(struct worker *w, struct refusal *r)
{
	const bool good = mount_stream_resume(w->stream, r);

	if (good)
		w->outage = (struct outage){ 0 };
	return good;
}

int worker_keep_stream(void *worker)
{
	struct worker *w = worker;
	struct refusal r = { 0 };

	if (!worker_must_resume(w) || worker_resume(w, &r))
		return mount_stream_end_fd(w->stream);
	if (outage_is_cause(&r))
		outage_note(&w->outage, &w->retry, "work", &w->work->mount, &r);
	return -1;
}

bool worker_awaits_broker(struct worker *w)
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

bool worker_parse(struct worker *w, struct word line, struct work_job *ret)
{
	char message[JSON_ERR_LEN];
	struct scan_value name, value;
	struct json_record decoded;
	uint64_t offset = 0;
	bool is_leased = false;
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
			is_leased = true;
	}
	ret->record.offset = (int64_t)offset;
	return w->work->is_queue == is_leased ||
	       refuse(&w->refusal, EMEDIUMTYPE, "the mode of the group has changed");
}

void work_report(const struct work_job *job, const char *what, const char *detail)
{
	char delivery[40] = "";

	if (job->deliveries)
		snprintf(delivery, sizeof(delivery), ", delivery %llu",
			 (unsigned long long)job->deliveries);
	fprintf(stderr, "topicfs work: %s %u %lld%s: %s%s\n", job->topic, job->partition,
		(long long)job->record.offset, delivery, what, detail);
}

/* Returns like work_job_run(). A command that leaves input unread stops the process. */
static int run_batch(struct worker *w, struct word batch, const struct work_keeper *keeper,
		     char ret_errors[CHILD_ERRORS_LEN], bool *ret_is_read)
{
	const struct work_options *o = w->work->options;
	const int fd = batch_open_input(batch);
	struct refusal r = {};
	int status;

	if (fd < 0)
		return fd;
	status = work_command_run(o->argv, environ, fd, keeper, ret_errors);
	*ret_is_read = status || w->work->batch->allows_unread ||
		       batch_was_read(fd, batch.len, o->argv[0], &r);
	if (!*ret_is_read)
		work_fail(w->work, r.detail);
	close(fd);
	return status;
}

enum work_outcome worker_run(struct worker *w, const struct work_job *job, const struct word *batch)
{
	const struct work_keeper own = { worker_keep_stream, w };
	const struct work_keeper *keeper = mount_stream_roams(w->stream) ? &own : NULL;
	char *const *argv = w->work->options->argv;
	char errors[CHILD_ERRORS_LEN] = "";
	bool is_read = true;
	int status;

	w->work->running_cnt++;
	status = batch ? run_batch(w, *batch, keeper, errors, &is_read)
		       : work_job_run(job, argv, keeper, errors);
	w->work->running_cnt--;
	if (!status)
		return is_read ? WORK_DONE : WORK_INTERRUPTED;
	if (status < 0)
		snprintf(w->failure, sizeof(w->failure), "cannot run %.200s: %s", argv[0],
			 strerror(-status));
	else
		child_describe(status, w->failure, sizeof(w->failure));
	snprintf(w->reason, sizeof(w->reason), "%s%s%s", w->failure, *errors ? ": " : "", errors);
	w->reason[strcspn(w->reason, "\n")] = '\0';
	/* A command that cannot start would fail every record. */
	if (status < 0 && status != -EAGAIN && status != -ENOMEM) {
		work_fail(w->work, w->failure);
		return WORK_INTERRUPTED;
	}
	if (status < 0 || !child_was_stopped(status, w->work->stop_fd))
		return WORK_FAILED;
	work_stop(w->work);
	work_report(job, w->failure,
		    " while the worker was stopping, which is not a failed delivery");
	return WORK_INTERRUPTED;
}
