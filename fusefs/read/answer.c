#include "fusefs/read/answer.h"
#include "replication/read/part_bytes.h"

#include <errno.h>

/* Answers up to this size are copied: a splice would cost more. */
#define COPY_MAX (8 * KIB)
/* Bytes this near to the end were written a moment ago: nobody asks whether they are cached. */
#define RECENT_BYTES (4 * MIB)

int answer_add(struct read_ctx *rc, struct answer *a, struct be_partition *part, uint64_t pos,
	       size_t max, uint64_t *ret_next)
{
	struct part_bytes *e = &a->extents[a->cnt];
	int r;

	if (a->cnt == ANSWER_EXTENT_CNT_MAX)
		return -E2BIG;
	r = a->earlier ? gathered_bytes(rc, a->earlier, part, pos, max, e, ret_next)
		       : part_bytes(rc, part, pos, max, e, ret_next);
	if (r)
		return r;
	a->cnt++;
	a->len += e->len;
	return 0;
}

void answer_cut(struct answer *a, size_t len)
{
	PRE(len <= a->len && !a->copied);
	while (a->len > len) {
		size_t *last = &a->extents[a->cnt - 1].len;
		size_t cut = MIN(*last, a->len - len);

		*last -= cut;
		a->len -= cut;
		if (!*last)
			a->cnt--;
	}
}

bool answer_is_warm(struct read_ctx *rc, struct fs *fs, const struct answer *a,
		    struct be_partition *part, uint64_t plain_end)
{
	if (part_view(part)->end_pos - MIN(plain_end, part_view(part)->end_pos) < RECENT_BYTES)
		return true;
	for (unsigned i = 0; i < a->cnt; i++) {
		const struct part_bytes *e = &a->extents[i];

		if (!part_is_warm(rc, fs->parts, e))
			return false;
	}
	return true;
}

bool answer_is_short(struct fs *fs, const struct answer *a)
{
	if (a->len <= COPY_MAX || a->copied)
		return true;
	/* What another broker has sent, or was compressed, has no place in a file that could be
	 * spliced. */
	for (unsigned i = 0; i < a->cnt; i++)
		if (a->extents[i].os_fd < 0)
			return true;
	return false;
}

/* The extents, behind what was copied before. */
static int copy_extents(struct read_ctx *rc, struct fs *fs, const struct answer *a)
{
	size_t len = a->copied;

	for (unsigned i = 0; i < a->cnt; i++) {
		const struct part_bytes *e = &a->extents[i];
		int r = part_copy(rc, e, fs->scratch + len);

		if (r)
			return r;
		len += e->len;
	}
	return 0;
}

int answer_fold(struct read_ctx *rc, struct fs *fs, struct answer *a)
{
	int r;

	fs->copied.len = 0;
	r = copy_extents(rc, fs, a);
	if (!r) {
		a->copied = a->len;
		a->cnt = 0;
	}
	return r;
}

int answer_copy(struct read_ctx *rc, struct fs *fs, const struct answer *a)
{
	const struct part_bytes *first = &a->extents[0];
	bool is_one = a->cnt == 1 && !a->copied;
	int r;

	/* A thousand readers that wait at one place are given the same bytes one after the other,
	 * and what stands at a place of a segment never changes. */
	if (is_one && fs->copied.len == first->len && fs->copied.pos == first->file_pos &&
	    fs->copied.seed == first->file)
		return 0;
	fs->copied.len = 0;
	r = copy_extents(rc, fs, a);
	if (!r && is_one) {
		fs->copied.seed = first->file;
		fs->copied.pos = first->file_pos;
		fs->copied.len = a->len;
	}
	return r;
}

void answer_send(struct fs *fs, struct fs_req *req, const struct answer *a, bool copied)
{
	int r = 0;

	if (!copied && fs_reply_spliced(req, a->extents, a->cnt, a->len))
		return;
	/* The caller has already counted these bytes as read, so it is too late for a retry. */
	if (!copied)
		r = answer_copy(READ_NOW, fs, a);
	fs_reply(req,
		 &(struct fs_reply){ .err = r, .data = { (const char *)fs->scratch, a->len } });
}
