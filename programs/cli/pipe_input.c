/*
 * The input of `topicfs pipe`. The stream is always JSON, because only that format has offsets. The
 * next batch is read while the command runs, and these reads are also the member's heartbeats.
 */
#include "lib/base/clock.h"
#include "programs/cli/pipe_impl.h"
#include "shared/client/text.h"

#include "lib/protocol/files.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>

#define READ_LEN (256 * KIB)
/* Each heartbeat adds a record to a full buffer. They stop at this size. */
#define BUFFER_MAX (256 * MIB)

bool pipe_input_open(struct pipe *p)
{
	const struct pipe_options *o = p->options;
	const struct mount *m = p->mount;
	char path[FILES_PATH_LEN];

	snprintf(path, sizeof(path), "groups/%s/topics/%s@commit=manual%s.json", o->group, o->from,
		 o->is_once ? ",until=end" : "");
	p->s.in.read_ms = clock_read_ms(CLOCK_MONOTONIC);
	/* A local process cannot move to another broker, so its partitions should not wait for it.
	 */
	p->s.in.stream =
		m->bridge ? mount_stream_open(m, path, &p->stream_id, &p->refusal)
			  : mount_file_open(m, O_RDONLY | O_NONBLOCK, &p->refusal, "%s", path);
	return p->s.in.stream;
}

static bool must_resume(const struct pipe_input *in)
{
	return !in->has_failed && mount_stream_roams(in->stream) &&
	       mount_file_has_ended(in->stream);
}

bool pipe_input_resume(struct pipe *p)
{
	struct pipe_input *in = &p->s.in;

	if (!must_resume(in))
		return true;
	if (mount_stream_resume(in->stream, &in->error)) {
		p->outage = (struct outage){ 0 };
		return true;
	}
	if (outage_is_cause(&in->error))
		outage_note(&p->outage, &p->retry, p->name, p->mount, &in->error);
	else
		in->has_failed = true;
	return false;
}

void pipe_input_close(struct pipe *p)
{
	struct pipe_input *in = &p->s.in;

	mount_file_close(in->stream);
	buf_fini(&in->lines);
	buf_fini(&in->records);
	buf_fini(&in->text);
	buf_fini(&in->partitions);
	buf_fini(&in->arena);
}

/* ---- Records ---- */

static bool add(struct pipe *p, struct word line)
{
	struct pipe_input *in = &p->s.in;
	size_t start = in->text.len;
	struct pipe_partition *part;
	struct batch_record rec;

	if (!batch_parse(line, p->options->is_json, &in->text, &in->arena, &rec))
		return refuse(&in->error, EBADMSG, "cannot decode a record of %s",
			      p->options->from);
	if (rec.partition >= pipe_partition_cnt(p))
		buf_put_zero(&in->partitions,
			     (rec.partition + 1 - pipe_partition_cnt(p)) * sizeof(*part));
	if (buf_err(&in->text) || buf_err(&in->partitions) ||
	    buf_reserve(&in->records, sizeof(rec)))
		return refuse(&in->error, ENOMEM, "out of memory");
	part = &pipe_partitions(p)[rec.partition];
	if (part->is_stalled) {
		in->text.len = start;
		return true;
	}
	/* The stream goes back if the partition was revoked and assigned again. */
	rec.after = part->read_to && part->read_to <= rec.off ? part->read_to : -1;
	part->read_to = rec.off + 1;
	buf_put(&in->records, &rec, sizeof(rec));
	return true;
}

void pipe_input_consume(struct pipe *p, uint32_t cnt)
{
	size_t len = 0;

	for (uint32_t i = 0; i < cnt; i++)
		len += pipe_records(p)[i].len;
	buf_consume(&p->s.in.text, len);
	buf_consume(&p->s.in.records, cnt * sizeof(struct batch_record));
}

/* ---- Reading ---- */

/* A read returns whole records, or a part of a single one. Returns whether there may be more. */
static bool read_once(struct pipe *p, size_t max)
{
	struct pipe_input *in = &p->s.in;
	ssize_t len = mount_file_read(in->stream, &in->lines, max, &in->error);
	bool was_stale = in->is_stale;
	struct word line;

	in->read_ms = clock_read_ms(CLOCK_MONOTONIC);
	in->is_at_end = !len && p->options->is_once;
	in->is_stale = len == -ESTALE;
	if (len == -EAGAIN || len == -EINTR || in->is_at_end)
		return false;
	if ((len == -ENOTCONN || len == -ECONNABORTED) && must_resume(in))
		return pipe_input_resume(p);
	/* The member has timed out, or retention has deleted records. The next read continues. */
	if (in->is_stale && !was_stale) {
		fprintf(stderr, "topicfs %s: %s\n", p->name, in->error.detail);
		p->was_stale = true;
		buf_reset(&in->lines);
		return true;
	}
	if (!len)
		refuse(&in->error, ENOTCONN, "the broker has stopped");
	in->has_failed = len <= 0;
	if (in->has_failed || in->lines.data[in->lines.len - 1] != '\n')
		return !in->has_failed;
	for (size_t pos = 0; !in->has_failed && text_line(&in->lines, &pos, &line);)
		in->has_failed = !add(p, line);
	buf_reset(&in->lines);
	return !in->has_failed;
}

/* Whether the buffer has this many batches. */
static bool holds(const struct pipe *p, uint32_t batch_cnt)
{
	return p->s.in.text.len >= (size_t)batch_cnt * BATCH_INPUT_MAX ||
	       pipe_record_cnt(p) >= batch_cnt * p->options->batch_cnt;
}

static bool wants_more(const struct pipe *p)
{
	/* A read can release a partition, whose next owner would repeat a sink's running batch. */
	if (p->is_running && !p->options->to)
		return false;
	/* The bad records are not part of the next batch. */
	return !p->s.in.has_failed && !p->is_stopped &&
	       (!holds(p, p->is_running ? 2 : 1) || pipe_record_cnt(p) == p->s.bad_cnt);
}

static int64_t ms_to_heartbeat(const struct pipe *p)
{
	const struct pipe_input *in = &p->s.in;

	if (in->has_failed || in->text.len >= BUFFER_MAX)
		return p->heartbeat_ms;
	return in->read_ms + p->heartbeat_ms - clock_read_ms(CLOCK_MONOTONIC);
}

void pipe_input_read(struct pipe *p)
{
	struct pipe_input *in = &p->s.in;
	bool has_more = pipe_input_resume(p);

	/* A read of one byte starts a single record. */
	if (has_more && !wants_more(p) && ms_to_heartbeat(p) <= 0)
		has_more = read_once(p, 1);
	while (has_more && (in->lines.len || wants_more(p)))
		has_more = read_once(p, MAX(READ_LEN, in->lines.len));
}

void pipe_input_wait(struct pipe *p, int fd, int64_t timeout_ms)
{
	const struct pipe_input *in = &p->s.in;
	const bool is_down = must_resume(in);
	const bool polls = wants_more(p) && !in->is_at_end && !is_down;
	const int end_fd = is_down || in->has_failed ? -1 : mount_stream_end_fd(in->stream);
	struct pollfd fds[] = { { fd, POLLIN, 0 },
				{ p->is_stopped ? -1 : p->stop_fd, POLLIN, 0 },
				{ polls ? mount_file_poll_fd(in->stream) : -1, POLLIN, 0 },
				{ end_fd, POLLRDHUP, 0 } };

	timeout_ms = MIN(timeout_ms, is_down ? RETRY_MS : ms_to_heartbeat(p));
	poll(fds, ARRAY_CNT(fds), (int)MAX(timeout_ms, (int64_t)0));
	if (is_down || fds[2].revents || fds[3].revents || ms_to_heartbeat(p) <= 0)
		pipe_input_read(p);
}
