/*
 * Identifies the program that reads a file.
 */
#include "fusefs/read/reader.h"

#include "fusefs/session.h"

enum reader_program reader_program(fuse_req_t req, struct handle *h)
{
	static const struct {
		const char *name;
		enum reader_program program;
	} known[] = { { "cat", PROGRAM_CAT },	      { "tail", PROGRAM_TAIL },
		      { "gtail", PROGRAM_TAIL },      { "gnutail", PROGRAM_TAIL },
		      { "uu-cat", PROGRAM_CAT },      { "uu-tail", PROGRAM_TAIL },
		      { "busybox", PROGRAM_BUSYBOX }, { "coreutils", PROGRAM_COREUTILS },
		      { "", PROGRAM_HIDDEN } };
	const int32_t tid = fuse_req_ctx(req)->pid;
	struct reader_state *r = &h->reader;
	char name[32];

	if (!fs_is_kernels(req))
		return PROGRAM_OTHER;
	if (r->program != PROGRAM_NONE && (r->tid == tid || session_is_thread_of(tid, r->tgid)))
		return r->program;
	session_comm(tid, name, sizeof(name));
	r->tid = tid;
	r->tgid = session_tgid(tid);
	r->program = PROGRAM_OTHER;
	r->checked_size = 0;
	for (unsigned i = 0; i < ARRAY_CNT(known); i++) {
		if (!strcmp(name, known[i].name))
			r->program = known[i].program;
	}
	return r->program;
}

bool reader_is_tail(fuse_req_t req, struct handle *h)
{
	const enum reader_program p = reader_program(req, h);

	if (p == PROGRAM_BUSYBOX || p == PROGRAM_COREUTILS || p == PROGRAM_HIDDEN)
		return h->reader.has_sought_end_first;
	return p == PROGRAM_TAIL;
}
