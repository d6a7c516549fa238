#include "fusefs/file_memory.h"

#include "fusefs/file_ops.h"
#include "fusefs/write/rdwr.h"
#include "lib/base/hash.h"
#include "lib/base/log.h"

#include <errno.h>
#include <stdio.h>

/* Charges are multiples of this, so most requests change none. */
#define STEP_BYTES KIB
/* A user whose files hold less than this share of the budget is never refused. */
#define FREE_SHARE 64U

void file_memory_set(struct fs *fs, uint32_t uid, size_t *charged, size_t bytes)
{
	bytes -= bytes % STEP_BYTES;
	if (bytes == *charged)
		return;
	tally_add(&fs->user_bytes, uid, bytes);
	tally_subtract(&fs->user_bytes, uid, *charged);
	memory_charge(fs->be.memory, MEMORY_STATE, uid, bytes);
	memory_release(fs->be.memory, MEMORY_STATE, uid, *charged);
	*charged = bytes;
}

void file_memory_update(struct fs *fs, uint64_t fh)
{
	struct handle *h = slots_find(&fs->files, fh);
	size_t bytes = 0;

	if (!h)
		return;
	if (h->priv && h->ops->bytes)
		bytes += h->ops->bytes(h);
	if (h->rdwr)
		bytes += h->rdwr->answers.cap + h->rdwr->owed.cap + h->rdwr->owed_times.cap;
	if (h->interceptor)
		bytes += h->interceptor->bytes(h->interceptor);
	file_memory_set(fs, h->uid, &h->charged, bytes);
}

bool file_memory_refuses(struct fs *fs, uint32_t uid, bool is_modest)
{
	struct memory *m = fs->be.memory;

	/* An earlier attempt of a repeated request may have had an effect. */
	if (memory_spare_bytes(m) || fs_is_repeated(fs) ||
	    tally_get(&fs->user_bytes, uid) <= m->limit / FREE_SHARE ||
	    (is_modest && memory_may_grow(m, uid, 1)))
		return false;
	m->refusals++;
	LOG_AT(LOG_WARN, "mount", -ENOMEM, "uid %u: %s", uid, FILE_MEMORY_TEXT);
	return true;
}

static int check(struct fs *fs, const struct handle *h, bool is_modest, struct be_why *why)
{
	if (!file_memory_refuses(fs, h->uid, is_modest))
		return 0;
	return why_fail(why, -ENOMEM, FILE_MEMORY_TEXT);
}

/* A user must still be able to find the cause, and to commit or acknowledge. */
int file_memory_check_open(struct fs *fs, const struct handle *h, struct be_why *why)
{
	bool is_modest = h->kind == NODE_ERRORS || h->kind == NODE_HEALTH ||
			 h->kind == NODE_METRICS || (!h->can_read && h->kind != NODE_SCHEMA);

	return h->ops->bytes ? check(fs, h, is_modest, why) : 0;
}

int file_memory_check_write(struct fs *fs, const struct handle *h, struct word data,
			    struct be_why *why)
{
	return check(fs, h, !h->can_read && data.len && data.text[data.len - 1] == '\n', why);
}

void file_memory_note_refusal(struct handle *h, struct word data)
{
	if (!h->starved_hash)
		h->starved_hash = hash_xxh3(data.text, data.len) | 1;
}

int file_memory_check_repeat(struct handle *h, struct word data, struct be_why *why)
{
	if (!h->starved_hash || h->starved_hash == (hash_xxh3(data.text, data.len) | 1)) {
		h->starved_hash = 0;
		return 0;
	}
	return why_fail(
		why, -ENOMEM,
		"an earlier write failed inside a line because of memory.budget.bytes, and this "
		"one may be its rest: repeat that write, or reopen the file");
}
