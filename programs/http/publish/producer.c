/*
 * /api/v1/topics/T/producers/ID: exactly-once ingestion through the mount's file of the same name.
 *
 *	GET    → Upload-Offset: 21              the number of bytes received from ID
 *	PATCH    Upload-Offset: 21 and a body   writes at that position; 409 on a conflict
 *
 * The gateway keeps no state. After any failure, the client gets the size again or resends the same
 * request. The header comes from resumable uploads (tus and the IETF draft).
 */
#include "lib/base/word_parse.h"
#include "programs/http/calls.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>

#define FILE_OF_PRODUCER "topics/%s/producers/%s"

/* Opens the producer's file and gets its size. Returns NULL with the error in q->refusal. */
static struct mount_file *open_file(struct request *q, int flags, uint64_t *ret_size)
{
	struct mount_file *f = mount_file_open(&q->http->mount, flags, &q->refusal,
					       FILE_OF_PRODUCER, q->name, q->more);
	int64_t size = f ? mount_file_size(f, &q->refusal) : -1;

	if (size < 0) {
		mount_file_close(f);
		return NULL;
	}
	*ret_size = (uint64_t)size;
	return f;
}

static void put_size(struct request *q, struct answer *a, uint64_t size)
{
	snprintf(q->upload_offset, sizeof(q->upload_offset), "%llu", (unsigned long long)size);
	buf_printf(&a->body, "{\"size\":%llu}\n", (unsigned long long)size);
}

/* The user needs only the permissions for stat(). */
bool call_producer_get(struct request *q, struct answer *a)
{
	uint64_t size;
	struct mount_file *f = open_file(q, O_PATH, &size);

	if (!f)
		return false;
	mount_file_close(f);
	put_size(q, a, size);
	return true;
}

/* Writes the body at pos. Bytes before *size were received earlier, and the mount verifies that
 * they match. */
static bool write_body(struct request *q, struct mount_file *f, uint64_t pos, uint64_t *size)
{
	for (size_t done = 0; done < q->body.len;) {
		size_t len = q->body.len - done, known = pos < *size ? *size - pos : 0;
		ssize_t taken = mount_file_write(f, q->body.data + done,
						 known ? MIN(known, len) : len, pos, &q->refusal);

		if (taken < 0) {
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
	bool good, syncs = false;
	struct mount_file *f;

	if (!request_flag(q, "sync", &syncs))
		return false;
	if (word_parse_uint(word_of(text), UINT64_MAX, &pos))
		return refuse_http(&q->refusal, 400,
				   "the header `Upload-Offset: N` is required; N is the byte "
				   "position of the body in this producer's stream");
	/* Opening the file fences an earlier request that is still in flight. The size includes the
	 * bytes that it stored. */
	f = open_file(q, O_WRONLY | (syncs ? O_DSYNC : 0), &size);
	if (!f)
		return false;
	good = pos <= size ? write_body(q, f, pos, &size)
			   : refuse_http(&q->refusal, 409,
					 "the body at position %llu would leave a gap: only %llu "
					 "bytes have been received",
					 (unsigned long long)pos, (unsigned long long)size);
	/* close() waits for the sync. */
	good = mount_file_finish(f, good ? &q->refusal : NULL) && good;
	put_size(q, a, size);
	return good;
}
