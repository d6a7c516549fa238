/* flock() and fcntl() locks, which apply within this mount. Their key is tm_file.ino. */
#include "fusefs/thin/thin_impl.h"

#include "fusefs/keys/key_files.h"
#include "fusefs/lock.h"

#include <sys/file.h>

static void end_wait(struct thin_mount *m, uint64_t ticket, int err)
{
	fuse_reply_err(slots_find(&m->lock_waits, ticket), -err);
	slots_remove(&m->lock_waits, ticket);
}

static void grant(struct thin_mount *m)
{
	uint64_t ticket;
	int err;

	while (lock_grant(m->locks, &ticket, &err))
		end_wait(m, ticket, err);
}

void tm_locks_end_waits(struct thin_mount *m, bool ends_all)
{
	fuse_req_t req;

	m->has_interrupted_lock = false;
	for (uint32_t i = 0; (req = slots_from(&m->lock_waits, &i)); i++) {
		const uint64_t ticket = (uint64_t)m->lock_waits.v[i].gen << 32 | i;

		if ((ends_all || fuse_req_interrupted(req)) && lock_cancel(m->locks, ticket))
			end_wait(m, ticket, ends_all ? -ENOTCONN : -EINTR);
	}
}

static void on_interrupt(fuse_req_t req, void *data)
{
	tm_of(req)->has_interrupted_lock = true;
}

static void set(fuse_req_t req, const struct tm_file *f, const struct lock *want, bool may_wait)
{
	struct thin_mount *m = tm_of(req);
	uint64_t ticket;
	int r;

	if (want->kind == LOCK_KIND_EXCLUSIVE && f->traits & THIN_DENIES_LOCKS) {
		tm_refuse(req, f->path, -ENOLCK, KEY_LOCK_TEXT);
	} else if (!may_wait || want->kind == LOCK_KIND_NONE) {
		fuse_reply_err(req, -lock_set(m->locks, want));
	} else if (slots_add(&m->lock_waits, req, &ticket)) {
		fuse_reply_err(req, ENOLCK);
	} else {
		r = lock_wait(m->locks, want, ticket);
		if (r == -EINPROGRESS)
			fuse_req_interrupt_func(req, on_interrupt, NULL);
		else
			end_wait(m, ticket, r);
	}
	grant(m);
}

/* Returns the length of the buffer if the owner has not locked through this file. */
static size_t find_owner(const struct buf *owners, uint64_t owner)
{
	size_t pos = 0;

	while (pos < owners->len && le64_load(owners->data + pos) != owner)
		pos += sizeof(owner);
	return pos;
}

void tm_locks_on_flush(struct thin_mount *m, struct tm_file *f, uint64_t owner)
{
	struct buf *owners = &f->lock_owners;
	const size_t pos = find_owner(owners, owner);

	if (pos < owners->len) {
		owners->len -= sizeof(owner);
		le64_store(owners->data + pos, le64_load(owners->data + owners->len));
	}
	lock_drop(m->locks, f->ino, LOCK_SPACE_POSIX, owner);
	grant(m);
}

/* The owner of an open file description's lock sends no FLUSH. */
void tm_locks_on_release(struct thin_mount *m, struct tm_file *f)
{
	while (f->lock_owners.len)
		tm_locks_on_flush(m, f, le64_load(f->lock_owners.data));
	lock_drop(m->locks, f->ino, LOCK_SPACE_FLOCK, f->fh);
	grant(m);
}

static struct lock lock_on(fuse_req_t req, const struct tm_file *f, uint64_t owner)
{
	return (struct lock){
		.key = f->ino, .owner = owner, .uid = fuse_req_ctx(req)->uid, .file = f->fh
	};
}

static void op_getlk(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi, struct flock *lk)
{
	const struct tm_file *f = tm_file_of(req, fi);
	struct lock want;

	if (!f)
		return;
	want = lock_from_fcntl(lock_on(req, f, fi->lock_owner), lk);
	lock_test(tm_of(req)->locks, &want, lk);
	fuse_reply_lock(req, lk);
}

static void op_setlk(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi, struct flock *lk,
		     int sleep)
{
	struct tm_file *f = tm_file_of(req, fi);
	struct lock want;

	if (!f)
		return;
	want = lock_from_fcntl(lock_on(req, f, fi->lock_owner), lk);
	if (want.kind != LOCK_KIND_NONE &&
	    find_owner(&f->lock_owners, want.owner) == f->lock_owners.len) {
		buf_put_le64(&f->lock_owners, want.owner);
		if (buf_err(&f->lock_owners)) {
			fuse_reply_err(req, ENOLCK);
			return;
		}
	}
	set(req, f, &want, sleep);
}

static void op_flock(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi, int op)
{
	const struct tm_file *f = tm_file_of(req, fi);
	struct lock want;

	if (!f)
		return;
	want = lock_from_flock(lock_on(req, f, f->fh), op);
	set(req, f, &want, !(op & LOCK_NB));
}

void tm_locks_set_ops(struct fuse_lowlevel_ops *ops)
{
	ops->getlk = op_getlk;
	ops->setlk = op_setlk;
	ops->flock = op_flock;
}
