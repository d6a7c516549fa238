/*
 * Identifies the program that reads a file.
 */
#include "fusefs/read/reader.h"
#include "shared/callers/caller.h"

#include "fusefs/session.h"

static enum reader_program find_program(const char *name)
{
	static const struct {
		const char *name;
		enum reader_program program;
	} known[] = { { "cat", PROGRAM_CAT },	      { "tail", PROGRAM_TAIL },
		      { "gtail", PROGRAM_TAIL },      { "gnutail", PROGRAM_TAIL },
		      { "uu-cat", PROGRAM_CAT },      { "uu-tail", PROGRAM_TAIL },
		      { "busybox", PROGRAM_BUSYBOX }, { "coreutils", PROGRAM_COREUTILS },
		      { "tac", PROGRAM_TAC },	      { "gtac", PROGRAM_TAC },
		      { "gnutac", PROGRAM_TAC },      { "cp", PROGRAM_CP },
		      { "uu-cp", PROGRAM_CP },	      { "", PROGRAM_HIDDEN } };

	for (unsigned i = 0; i < ARRAY_CNT(known); i++)
		if (!strcmp(name, known[i].name))
			return known[i].program;
	return PROGRAM_OTHER;
}

static bool is_same_process(const struct reader_state *r, int32_t tid)
{
	if (caller_thin(tid))
		return session_tgid(tid) == r->tgid;
	return r->tid == tid || session_is_thread_of(tid, r->tgid);
}

enum reader_program reader_program(struct fs_req *req, struct handle *h)
{
	const int32_t tid = req->caller.pid;
	struct reader_state *r = &h->reader;
	char name[32];

	if (!fs_is_kernels(req) && !caller_thin_mount(tid))
		return PROGRAM_OTHER;
	if (r->program != PROGRAM_NONE && is_same_process(r, tid)) {
		/* Further requests of this thread then need no system call. */
		r->tid = tid;
		return r->program;
	}
	session_comm(tid, name, sizeof(name));
	r->tid = tid;
	r->tgid = session_tgid(tid);
	r->program = find_program(name);
	r->command = PROGRAM_NONE;
	r->checked_size = 0;
	return r->program;
}

enum reader_program reader_command(struct fs_req *req, struct handle *h)
{
	const enum reader_program p = reader_program(req, h);
	const struct thin_request *q = caller_thin_mount(req->caller.pid);
	struct reader_state *r = &h->reader;
	char name[32];

	if (p != PROGRAM_BUSYBOX && p != PROGRAM_COREUTILS)
		return p;
	if (q)
		return strcmp(q->caller.command, THIN_COMMAND_UNKNOWN) != 0
			       ? find_program(q->caller.command)
			       : PROGRAM_NONE;
	if (r->command == PROGRAM_NONE && !session_command(r->tid, name, sizeof(name)))
		r->command = find_program(name);
	return r->command;
}

bool reader_is_tail(struct fs_req *req, struct handle *h)
{
	const enum reader_program p = reader_program(req, h);

	if (p == PROGRAM_BUSYBOX || p == PROGRAM_COREUTILS || p == PROGRAM_HIDDEN)
		return h->reader.has_sought_end_first;
	return p == PROGRAM_TAIL;
}
