/*
 * /api/v1/topics/T/producers/ID: exactly-once ingestion through the mount's file of the same name.
 *
 *	GET    → Upload-Offset: 21              the number of bytes received from ID
 *	PATCH    Upload-Offset: 21 and a body   writes at that position; 409 on a conflict
 *
 * The gateway keeps no state. After any failure, the client gets the size again or resends the same
 * request. The header comes from resumable uploads (tus and the IETF draft).
 */
#include "gateway/http/calls.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define FILE_OF_PRODUCER "topics/%s/producers/%s"

/* Opens the producer's file and gets its size. Returns -1 with the error in q->refusal. */
static int open_file(struct request *q, int flags, uint64_t *ret_size)
{
	int fd =
		mount_open(&q->http->mount, flags, &q->refusal, FILE_OF_PRODUCER, q->name, q->more);
	struct stat st;

	if (fd < 0)
		return -1;
	if (!fstat(fd, &st)) {
		*ret_size = (uint64_t)st.st_size;
		return fd;
	}
	refuse(&q->refusal, errno, "cannot get the size of producer %s: %s", q->more,
	       strerror(errno));
	close(fd);
	return -1;
}

static void put_size(struct request *q, struct answer *a, uint64_t size)
{
	snprintf(q->upload_offset, sizeof(q->upload_offset), "%llu", (unsigned long long)size);
	buf_printf(&a->body, "{\"size\":%llu}\n", (unsigned long long)size);
}

/* The user needs only the permissions for stat(). The gateway then opens the file as itself,
 * because a producer expires if its file is not opened for a long time, however often it is
 * polled. */
bool call_producer_get(struct request *q, struct answer *a)
{
	uint64_t size;
	int fd = open_file(q, O_PATH, &size);

	if (fd < 0)
		return false;
	close(fd);
	if (q->http->users && !user_enter(users_own(q->http->users)))
		return refuse_http(&q->refusal, 500,
				   "cannot switch to the gateway's own credentials");
	fd = open_file(q, O_RDONLY, &size);
	if (fd < 0)
		return false;
	close(fd);
	put_size(q, a, size);
	return true;
}

/* Writes the body at pos. Bytes before *size were received earlier, and the mount verifies that
 * they match. */
static bool write_body(struct request *q, int fd, uint64_t pos, uint64_t *size)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), FILE_OF_PRODUCER, q->name, q->more);
	for (size_t done = 0; done < q->body.len;) {
		size_t len = q->body.len - done, known = pos < *size ? *size - pos : 0;
		int64_t begin_ms = mount_now_ms();
		ssize_t taken =
			pwrite(fd, q->body.data + done, known ? MIN(known, len) : len, (off_t)pos);

		if (taken <= 0) {
			mount_refuse(&q->http->mount, &q->refusal, taken ? errno : EIO, begin_ms,
				     path);
			if (known && q->refusal.err == EINVAL)
				q->refusal.status = 409;
			return false;
		}
		done += (size_t)taken;
		pos += (uint64_t)taken;
		*size = MAX(*size, pos);
	}
	return true;
}

bool call_producer_write(struct request *q, struct answer *a)
{
	const char *text = request_header(q, "Upload-Offset");
	uint64_t pos, size;
	char *end;
	bool good;
	int fd;

	pos = text ? strtoull(text, &end, 10) : 0;
	if (!text || *text < '0' || *text > '9' || *end)
		return refuse_http(&q->refusal, 400,
				   "the header `Upload-Offset: N` is required; N is the byte "
				   "position of the body in this producer's stream");
	/* Opening the file fences an earlier request that is still in flight. The size includes the
	 * bytes that it stored. */
	fd = open_file(q, O_WRONLY, &size);
	if (fd < 0)
		return false;
	good = pos <= size ? write_body(q, fd, pos, &size)
			   : refuse_http(&q->refusal, 409,
					 "the body at position %llu would leave a gap: only %llu "
					 "bytes have been received",
					 (unsigned long long)pos, (unsigned long long)size);
	/* close() has no error to report, because the mount also keeps an incomplete last line. */
	close(fd);
	put_size(q, a, size);
	return good;
}
