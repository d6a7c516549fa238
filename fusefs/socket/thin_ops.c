/*
 * The requests of thin clients (lib/protocol/thin.h): their callers, what they may not do, and the
 * operations that the file service lacks.
 */
#include "fusefs/socket/service_impl.h"

#include "fusefs/session.h"

#include <stdio.h>
#include <unistd.h>

static void put_error(const struct client *c, int err, const char *message)
{
	const struct errors_who who = { c->caller.who.uid, c->q.process,
					(uint32_t)caller_thread(c->caller.tid) };
	char path[FILES_PATH_LEN];

	snprintf(path, sizeof(path), "%.*s", (int)c->q.path.len, c->q.path.text);
	errors_put(c->fs->errors, be_now_ms(c->fs->host), err, &who, path, message);
}

int thin_refuse(struct client *c, int err, const char *message)
{
	PRE(!c->a.err && !c->message);
	put_error(c, err, message);
	c->message = strdup(message);
	c->a.err = err;
	return err;
}

/* ---- Callers ---- */

/* With another ID, this process would pass the guard against `rm -r`. */
static bool is_remover(const struct fs *fs, int32_t pid)
{
	for (unsigned i = 0; i < REMOVER_CNT; i++)
		if (fs->removers[i].tgid == pid)
			return true;
	return false;
}

static int set_process(struct client *c, label_pid_check *is_taken)
{
	struct thin_channel *t = c->thin;
	const struct label_key key = { t->client_id, c->caller.who.uid, c->q.process };
	struct label *l = NULL;
	int r = 0;

	/* The last close has no caller. A line that it ends belongs to its writer. */
	if (c->q.op == FILES_CLOSE)
		l = t->pins[PIN_WRITER] ?: t->pins[PIN_OPENER];
	else if (key.process)
		r = labels_get(c->fs, &key, is_taken, is_remover, &l);
	if (r)
		return r;
	labels_pin(&t->pins[PIN_CALLER], l);
	c->caller.tgid = l ? l->pid : 0;
	if (!c->is_open)
		labels_pin(&t->pins[PIN_OPENER], l);
	else if (c->q.op == FILES_READ || c->q.op == FILES_WRITE)
		labels_pin(&t->pins[c->q.op == FILES_READ ? PIN_READER : PIN_WRITER], l);
	/* Another thread of the process may be opening a transaction's file. */
	if (l && t->q.caller.ancestor_cnt) {
		l->ancestor_cnt = t->q.caller.ancestor_cnt;
		memcpy(l->ancestors, t->q.caller.ancestors, sizeof(l->ancestors));
	}
	return 0;
}

void thin_unpin(struct thin_channel *t)
{
	for (unsigned i = 0; i < PIN_CNT; i++)
		labels_pin(&t->pins[i], NULL);
}

/* A roaming file's last reader can commit and acknowledge, even before its next read. */
static int set_reader(struct client *c, label_pid_check *is_taken)
{
	struct label_key key = { c->thin->client_id, c->caller.who.uid, 0 };
	struct roaming_open o;
	struct label *l;
	int r;

	if (c->is_open || !roaming_get_open(&c->q, &o) || !o.progress.reader)
		return 0;
	key.process = o.progress.reader;
	r = labels_get(c->fs, &key, is_taken, is_remover, &l);
	if (!r)
		labels_pin(&c->thin->pins[PIN_READER], l);
	return r;
}

int thin_admit(struct client *c, label_pid_check *is_taken)
{
	struct thin_channel *t = c->thin;
	struct thin_caller *who = &t->q.caller;
	int r;

	if (who->call == SESSION_CALL_RUNNING || who->call > SESSION_CALL_OTHER)
		who->call = SESSION_CALL_UNKNOWN;
	if (who->close > SESSION_CLOSE_HIDDEN)
		who->close = SESSION_CLOSE_UNKNOWN;
	if (c->q.op == FILES_OPEN || c->q.op == FILES_PUT)
		c->q.flags &= THIN_OPEN_FLAGS;
	if (c->q.op == FILES_WRITE && c->q.flags & FILES_AS_UID)
		return thin_refuse(c, -EPERM, "a thin client cannot write as another user");
	if (c->q.op == FILES_OPEN && c->q.size == FILES_RESUMABLE)
		return thin_refuse(c, -EPERM, "a thin client cannot resume a member: join again");
	if (c->is_open && t->q.is_extended != t->file.is_extended)
		return thin_refuse(c, -EINVAL,
				   "an open file cannot mix plain and extended requests");
	r = set_process(c, is_taken) ?: set_reader(c, is_taken);
	return r == -ENFILE
		       ? thin_refuse(c, r, "too many processes of thin clients have open files")
		       : r;
}

/* ---- Operations ---- */

static void note(struct client *c)
{
	const struct word text = c->thin->q.extra;
	const bool is_errno = c->q.mode && c->q.mode <= EHWPOISON;
	char message[FILES_PATH_LEN];

	snprintf(message, sizeof(message), "%.*s", (int)text.len, text.text);
	if (is_errno)
		put_error(c, -(int)c->q.mode, message);
	client_finish(c, is_errno ? 0 : -EINVAL);
}

void thin_truncate(struct client *c)
{
	const struct fs_args in = { FS_SETATTR, .fh = c->fh, .flags = FS_SET_SIZE,
				    .pos = c->q.pos };

	if (S_ISDIR(c->node.attr.st_mode))
		client_finish(c, -EISDIR);
	else if (c->is_open && (c->flags & O_ACCMODE) == O_RDONLY)
		client_finish(c, -EINVAL);
	else
		client_ask(c, in, client_on_done);
}

void thin_rename(struct client *c)
{
	const struct fs_args in = { FS_RENAME,
				    .node = c->thin->old_dir.id,
				    .name = c->thin->old_name,
				    .new_dir = c->dir.id,
				    .new_name = c->name,
				    .flags = c->q.flags };

	client_ask(c, in, client_on_done);
}

static void on_value(struct client *c)
{
	if (client_take(c))
		c->a.value = c->value;
	client_finish(c, 0);
}

static void begin_on_file(struct client *c, const struct thin_request *q)
{
	const struct fs_args flush = { FS_FLUSH, .fh = c->fh, .owner = q->caller.lock_owner };
	const struct fs_args seek = { FS_LSEEK, .fh = c->fh, .pos = c->q.pos, .mode = c->q.mode };
	const struct fs_args poll = { FS_POLL, .fh = c->fh, .poll_key = (uint32_t)c->caller.tid,
				      .flags = c->q.flags & FS_POLL_NOTIFY };

	if (!c->fh)
		client_finish(c, -EBADF);
	else if (q->op == THIN_TRUNCATE)
		thin_truncate(c);
	else if (q->op == THIN_FLUSH)
		client_ask(c, flush, client_on_done);
	else if (q->op == THIN_SEEK_END)
		client_ask(c, (struct fs_args){ FS_GETATTR, .fh = c->fh }, path_finish_stat);
	else if (q->op == THIN_POLL)
		client_ask(c, poll, on_value);
	else if (seek.mode == SEEK_DATA || seek.mode == SEEK_HOLE)
		client_ask(c, seek, on_value);
	else
		client_finish(c, -EINVAL);
}

void thin_begin(struct client *c)
{
	if (c->is_open)
		begin_on_file(c, &c->thin->q);
	else if (client_op(c) == THIN_NOTE)
		note(c);
	else if (client_op(c) == THIN_STATFS)
		client_ask(c, (struct fs_args){ FS_STATFS, .node = NODE_ROOT }, client_on_done);
	else
		path_begin(c);
}
