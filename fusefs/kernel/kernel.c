#include "fusefs/kernel/kernel.h"

#include "fusefs/fs_wire.h"
#include "fusefs/restart/relay.h"
#include "lib/base/fund.h"

#include <linux/fuse.h>

static struct iovec iov_of(const void *data, size_t len)
{
	return (struct iovec){ (void *)(uintptr_t)data, len };
}

/* The reply to CREATE has the entry, followed by the reply to the open. */
static size_t put_created(struct fs_req *req, uint8_t ret[FS_WIRE_REPLY_MAX])
{
	struct where w;
	struct stat st;

	if (!node_find(req->fs, req->created, &w))
		ASSERT(!"an open file holds its node");
	fs_attr(req->fs, &w, req->caller.uid, &st);
	return fs_wire_put_reply(FS_MKNOD, &(struct fs_reply){ .value = req->created, .attr = &st },
				 ret);
}

static int on_reply(struct fs_req *req, const struct fs_reply *reply)
{
	struct kernel *k = CONTAINER_OF(req->transport, struct kernel, transport);
	struct fuse_out_header head = { .len = sizeof(head),
					.error = reply->err,
					.unique = req->in.id };
	struct iovec iov[4] = { iov_of(&head, sizeof(head)) };
	uint8_t body[2 * FS_WIRE_REPLY_MAX];
	size_t len;

	/* The kernel expects no reply to this request. */
	if (req->in.op == FS_FORGET)
		return 0;
	if (reply->err && req->created)
		node_forget(req->fs, req->created, 1);
	if (reply->err)
		return k->send(k, iov, 1);
	len = req->created ? put_created(req, body) : 0;
	iov[1] = iov_of(body, len + fs_wire_put_reply(req->in.op, reply, body + len));
	iov[2] = iov_of(reply->data.text, reply->data.len);
	iov[3] = iov_of(reply->more.text, reply->more.len);
	head.len += (uint32_t)(iov[1].iov_len + iov[2].iov_len + iov[3].iov_len);
	return k->send(k, iov, ARRAY_CNT(iov));
}

static void on_notify(struct fs_transport *t, uint64_t poll_key)
{
	struct kernel *k = CONTAINER_OF(t, struct kernel, transport);
	const struct fuse_out_header head = { .len = sizeof(head) + sizeof(poll_key),
					      .error = FUSE_NOTIFY_POLL };
	const struct iovec iov[] = { iov_of(&head, sizeof(head)),
				     iov_of(&poll_key, sizeof(poll_key)) };

	k->send(k, iov, ARRAY_CNT(iov));
}

void kernel_init(struct kernel *k, struct fs *fs, kernel_send_fn *send)
{
	*k = (struct kernel){ .transport = { fs, FROM_KERNEL, .reply = on_reply,
					     .notify = on_notify },
			      .send = send };
	list_init(&k->requests);
}

/* One thread reads all messages in order, so a request that is not found has had its reply. */
static void interrupt(struct kernel *k, uint64_t id)
{
	LIST_FOREACH_ENTRY(struct fs_req, req, &k->requests, link) {
		if (req->in.id == id) {
			fs_req_interrupt(req);
			return;
		}
	}
}

void kernel_receive(struct kernel *k, const void *message, size_t len)
{
	const struct relay *relay = k->transport.fs->relay;
	struct fs_req *req, failed;
	struct fs_args in;
	int r = fs_wire_get_request((struct word){ message, len }, &in);

	if (in.op == FS_INTERRUPT) {
		if (in.data.len >= sizeof(in.id))
			interrupt(k, le64_load(in.data.text));
		return;
	}
	/* The file must see every request: a rejected write, for one, voids its incomplete line. */
	req = r ? NULL : fund_realloc(NULL, 1, sizeof(*req));
	fs_req_init(req ?: &failed, &k->transport, &in);
	if (!req) {
		fs_reply_err(&failed, r);
		return;
	}
	req->message = (struct word){ message, len };
	req->is_allocated = true;
	req->is_repeated = relay && relay->is_again;
	list_put(&k->requests, &req->link);
	fs_req_run(req);
}
