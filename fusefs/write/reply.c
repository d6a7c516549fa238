/*
 * Intercepts replies; see reply.h.
 */
#include "fusefs/fs.h"

/* libfuse has no user data for a request, so its unused umask carries this bit and the file's slot.
 * The address alone would not do, because another request can reuse it during a retry. */
#define REQUEST_TAG (1U << 31)

void fs_intercept(fuse_req_t req, struct handle *h)
{
	h->interceptor->req = req;
	fs_context(req)->umask = REQUEST_TAG | (uint32_t)h->fh;
}

static bool intercepts(fuse_req_t req, int err)
{
	uint32_t tag = fuse_req_ctx(req)->umask, idx = tag & ~REQUEST_TAG;
	const struct handle *h = tag & REQUEST_TAG ? slots_from(&fs_of(req)->files, &idx) : NULL;

	if (!h || !h->interceptor || h->interceptor->req != req)
		return false;
	h->interceptor->reply(h->interceptor, err);
	return true;
}

void fs_reply_write(fuse_req_t req, size_t len)
{
	if (!intercepts(req, 0))
		fuse_reply_write(req, len);
}

void fs_reply_buf(fuse_req_t req, const char *data, size_t len)
{
	if (!intercepts(req, 0))
		fuse_reply_buf(req, data, len);
}

void fs_reply_err(fuse_req_t req, int number)
{
	if (!intercepts(req, -number))
		fuse_reply_err(req, number);
}
