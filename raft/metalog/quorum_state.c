/* Reads and writes the file quorum-state. */
#include "raft/metalog/quorum_state.h"

#include <errno.h>
#include <stdio.h>

#define TEXT_MAX 200

int quorum_state_load(struct store *s, struct quorum_state *ret)
{
	unsigned long long term, vote, number, start, boot[2];
	unsigned alone;
	struct buf b = { 0 };
	int r;

	*ret = (struct quorum_state){ 0 };
	r = store_read_file(s, STATE_PATH, &b);
	if (!r && sscanf((const char *)b.data,
			 "version=1\nterm=%llu\nvote=%llu\nalone=%u\nnumber=%llu\nstart=%llu\n"
			 "boot=%16llx%16llx\n",
			 &term, &vote, &alone, &number, &start, &boot[0], &boot[1]) != 7)
		r = -EIO;
	buf_fini(&b);
	if (r)
		return r;
	*ret = (struct quorum_state){
		.term = term, .vote = vote, .alone = alone, .number = number, .start = start
	};
	le64_store(ret->boot_id, boot[0]);
	le64_store(ret->boot_id + 8, boot[1]);
	return 0;
}

static size_t encode(const struct quorum_state *st, char text[TEXT_MAX])
{
	return (size_t)snprintf(
		text, TEXT_MAX,
		"version=1\nterm=%llu\nvote=%llu\nalone=%d\nnumber=%llu\nstart=%llu\n"
		"boot=%016llx%016llx\n",
		(unsigned long long)st->term, (unsigned long long)st->vote, st->alone,
		(unsigned long long)st->number, (unsigned long long)st->start,
		(unsigned long long)le64_load(st->boot_id),
		(unsigned long long)le64_load(st->boot_id + 8));
}

int quorum_state_save(struct store *s, const struct quorum_state *st)
{
	char text[TEXT_MAX];
	size_t len = encode(st, text);
	int r = store_write_file(s, STATE_PATH, text, len);

	/* Reserve space for the next save. An election may need this vote even on a full disk. */
	return r ? r : store_stand_by(s, STATE_PATH, text, len);
}

int quorum_state_begin_save(struct store *s, const struct quorum_state *st)
{
	char text[TEXT_MAX];
	struct buf b = { 0 };

	buf_put(&b, text, encode(st, text));
	return store_save_begin(s, STORE_SAVE_VOTE, STATE_PATH, &b, 0);
}
