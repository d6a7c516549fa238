#include "daemon/process/output_job.h"

#include "daemon/process/sent_files.h"

#include <errno.h>
#include <sys/socket.h>

/* With its ranges, a job has about this much at most, so that other connections get their turn. */
#define TOTAL_BYTES (2U * MIB)

static void run(struct send_job *job)
{
	struct output_job *o = CONTAINER_OF(job, struct output_job, job);
	const struct stream_range *v = (const struct stream_range *)o->pieces.data;
	const size_t cnt = o->pieces.len / sizeof(*v);

	for (size_t i = 0; i < cnt && !o->err; i++) {
		ssize_t sent = v[i].files ? sent_files_send(o->fd, &v[i], false)
					  : send(o->fd, o->bytes.data + v[i].pos, v[i].len,
						 MSG_NOSIGNAL | (i + 1 < cnt ? MSG_MORE : 0));

		if (sent < (ssize_t)v[i].len)
			o->err = sent < 0 ? -errno : -EAGAIN;
		o->sent += (size_t)MAX(sent, (ssize_t)0);
	}
}

bool output_job_prepare(struct output_job *o, const struct socket_stream *s, int fd,
			bool has_waited)
{
	struct stream_range range;
	struct word piece;

	*o = (struct output_job){ .job.run = run, .fd = fd };
	for (size_t len = 0; len < TOTAL_BYTES && o->bytes.len < OUTPUT_JOB_BYTES &&
			     (piece = stream_output_at(s, len, &range)).len;
	     len += range.len) {
		if (piece.text) {
			range = (struct stream_range){
				.pos = o->bytes.len,
				.len = MIN(piece.len, OUTPUT_JOB_BYTES - o->bytes.len)
			};
			buf_put(&o->bytes, piece.text, range.len);
		} else if (has_waited && !sent_files_is_cached(&range)) {
			break;
		}
		buf_put(&o->pieces, &range, sizeof(range));
	}
	if (o->pieces.len && !buf_err(&o->pieces) && !buf_err(&o->bytes))
		return true;
	output_job_clear(o);
	return false;
}

void output_job_clear(struct output_job *o)
{
	buf_fini(&o->bytes);
	buf_fini(&o->pieces);
}
