/* Replaces small files durably, on a helper thread. */
#include "store/store_impl.h"

#include <stdio.h>

static void run(struct disk *d, void *arg)
{
	struct saving *j = arg;

	j->err = files_write(d, j->path, j->data.data, j->data.len);
	if (!j->err && j->is_vote)
		j->err = files_stand_by(d, j->path, j->data.data, j->data.len);
}

int store_save_begin(struct store *s, enum store_save which, const char *path, struct buf *data,
		     uint64_t token)
{
	struct saving *j = &s->savings[which];
	int r = buf_err(data);

	PRE(!j->is_running);
	*j = (struct saving){ .data = *data, .is_vote = which == STORE_SAVE_VOTE, .token = token };
	buf_init(data);
	snprintf(j->path, sizeof(j->path), "%s", path);
	j->req = (struct disk_req){
		.op = DISK_OP_CALL, .fd = -1, .call = run, .buf = j, .is_urgent = j->is_vote
	};
	if (!r)
		r = store_submit(s, &j->req, s);
	if (r)
		buf_fini(&j->data);
	j->is_running = !r;
	return r;
}

int store_save_result(const struct store *s, enum store_save which)
{
	return s->savings[which].is_running ? -EINPROGRESS : s->savings[which].err;
}

bool saving_on_disk(struct store *s, struct disk_req *req)
{
	struct saving *j = req->buf;
	struct store_note *note;

	if (req->op != DISK_OP_CALL || req->call != run)
		return false;
	/* Only this thread can close the descriptors of logs. */
	if (j->err == -EMFILE || j->err == -ENFILE)
		run(s->disk, j);
	j->is_running = false;
	buf_fini(&j->data);
	if (j->token && !store_note_new(s, STORE_SYNCED, j->token, &note))
		list_put(&s->notes, &note->link);
	return true;
}
