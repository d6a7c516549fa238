/*
 * Records failed opens and writes in the `control` of their transaction; see transaction_guard.h.
 */
#include "fusefs/probe.h"
#include "fusefs/transactions/transaction_file.h"
#include "fusefs/transactions/transaction_guard.h"

#include <fcntl.h>

#define DIRECTORY "transactions/"

/* The transactional ID of a file that is forwarded, or was lost at a restart. */
static struct word id_of(const struct handle *h)
{
	const char *name = h->transaction ? h->transaction->name : "";

	if (h->path && !strncmp(h->path, DIRECTORY, strlen(DIRECTORY)))
		name = h->path + strlen(DIRECTORY);
	return (struct word){ name, strcspn(name, "@/") };
}

static bool adds_to_transaction(const struct handle *h)
{
	return h->can_write && h->kind != NODE_TRANSACTION_CONTROL && id_of(h).len;
}

bool transaction_guard_covers(const struct handle *h, const struct handle *control)
{
	if (!transaction_file_is_owner(control) || !adds_to_transaction(h))
		return false;
	if (h->transaction)
		return h->transaction == control->transaction;
	return !word_compare(id_of(h), id_of(control));
}

void transaction_guard_lose(struct fs *fs, const struct handle *h, int err)
{
	if (!adds_to_transaction(h))
		return;
	LIST_FOREACH_ENTRY(struct handle, control, &fs->handles, link)
		if (!control->rejected && transaction_guard_covers(h, control))
			control->rejected = err;
}

void transaction_guard_reject(struct fs *fs, const struct handle *h, int err)
{
	/* These come from the coordinator, which knows whether the file's session is current. */
	if (adds_to_transaction(h) && !h->transaction && h->mode != READ_LOST &&
	    !handle_is_gone(h) && (err == -ESTALE || err == -ECONNABORTED || err == -ETIMEDOUT))
		return;
	transaction_guard_lose(fs, h, err);
}

/* A lookup does not show what it is for, but a program has little else to look for here. */
static bool is_open_to_write(const struct fs_req *req, enum node_kind kind)
{
	if (req->in.op == FS_LOOKUP)
		return !name_is_probe(req->in.name);
	return kind != NODE_TRANSACTION_CONTROL && kind != NODE_TRANSACTION_STATE &&
	       (req->in.op != FS_OPEN || (req->in.flags & O_ACCMODE) != O_RDONLY);
}

void transaction_guard_fail_open(const struct fs_req *req, int err)
{
	const enum fs_op op = req->in.op;
	struct word id;
	struct where w;

	/* The kernel or the program repeats the call after ESTALE and EINTR. */
	if ((op != FS_LOOKUP && op != FS_OPEN && op != FS_CREATE && op != FS_MKNOD) ||
	    err == -ESTALE || err == -EINTR || !node_find(req->fs, req->in.node, &w) ||
	    !w.transaction || !is_open_to_write(req, w.kind))
		return;
	id = (struct word){ w.transaction->name, strcspn(w.transaction->name, "@") };
	LIST_FOREACH_ENTRY(struct handle, control, &req->fs->handles, link) {
		/* Another user must not be able to fail the transaction. */
		if (transaction_file_is_owner(control) && control->uid == req->caller.uid &&
		    !control->rejected && !word_compare(id, id_of(control)))
			control->rejected = err;
	}
}
