/*
 * /api/v1/topics/T/producers/ID: the mount's file of that name, which takes each byte once.
 *
 *	GET    → Upload-Offset: 21                    its size: so many bytes have come from ID
 *	PATCH    Upload-Offset: 21, and what follows  is written there; 409 where it does not fit
 *
 * Nothing is kept here: whatever dies on the way, the client asks, or sends the same again. The
 * header is that of resumable uploads (tus, and the draft of the IETF).
 */
#include "gateway/http/calls.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define FILE_OF_PRODUCER "topics/%s/producers/%s"

/* Opens the file, and tells its size. -1 with a refusal. */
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

/* Who may look is decided as for stat, by the user's rights. Then the server opens the file: a
 * producer that nobody has had open for long is forgotten, however often its client asks. */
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

/* Writes the body. What lies below *size has come before, and the mount compares it. */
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
	/* This ends an earlier request that is still under way. What it has stored counts. */
	fd = open_file(q, O_WRONLY, &size);
	if (fd < 0)
		return false;
	good = pos <= size ? write_body(q, fd, pos, &size)
			   : refuse_http(&q->refusal, 409,
					 "the body at position %llu would leave a gap: only %llu "
					 "bytes have been received",
					 (unsigned long long)pos, (unsigned long long)size);
	/* It has nothing to add: the begin of a line is kept, too. */
	close(fd);
	put_size(q, a, size);
	return good;
}
