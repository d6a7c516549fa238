/*
 * The checks before a commit; see transaction_guard.h.
 */
#include "fusefs/transactions/transaction_guard.h"

#include "fusefs/transactions/transaction_file.h"
#include "fusefs/write/held_line.h"
#include "lib/base/log.h"
#include "shared/backend/backend_transactions.h"

/* The coordinator has checked the syntax, or will do so. */
static bool mentions(struct word command, const char *word)
{
	return memmem(command.text, command.len, word, strlen(word));
}

void transaction_guard_begin(struct fs *fs, struct handle *control)
{
	for (struct handle *h = NULL; (h = held_line_next(fs, h));)
		if (transaction_guard_covers(h, control))
			held_line_discard(fs, h, "its transaction has ended");
	control->rejected = 0;
	control->is_superseded = false;
}

bool transaction_guard_refuses(struct fs_req *req, const struct handle *h, struct word command)
{
	struct fs *fs = req->fs;

	if (!transaction_file_is_owner(h) || !mentions(command, "commit"))
		return false;
	/* If the transaction has ended, the commit reports how. A repeated one may have succeeded.
	 */
	if (h->transaction ? be_txn_check(h->transaction, &(struct be_why){ 0 })
			   : h->is_superseded || fs_is_repeated(fs))
		return false;
	if (h->rejected) {
		fs_refuse_handle(req, -ECANCELED, h,
				 "the transaction cannot commit, because an open or a write failed "
				 "with %s: write abort, and begin again without the rejected write",
				 log_errno_name(h->rejected));
		return true;
	}
	for (const struct handle *file = NULL; (file = held_line_next(fs, file));) {
		if (!transaction_guard_covers(file, h))
			continue;
		fs_refuse_handle(
			req, -EINVAL, h,
			"offsets/%s has an incomplete line: write its newline, and commit again",
			file->name);
		return true;
	}
	return false;
}
