/*
 * Checks the member that has sent a TxnOffsetCommit.
 *
 * The request passes through the transaction's coordinator, which passes on only the client ID. So
 * the member travels there, as *words*: the broker that has the client's connection writes
 * ROSTER_WORDS, the epoch, the member ID and the instance ID.
 */
#include "daemon/coordinators/groups/coordinator_impl.h"
#include "lib/base/word_parse.h"

#include <errno.h>

#define ROSTER_WORDS "member= generation=0 "

static const struct {
	int err, error;
} results[] = {
	{ -ESRCH, ERROR_UNKNOWN_MEMBER_ID },  { -ESTALE, ERROR_UNKNOWN_MEMBER_ID },
	{ -EBADE, ERROR_ILLEGAL_GENERATION }, { -ENOTUNIQ, ERROR_FENCED_INSTANCE_ID },
	{ -EREMOTE, ERROR_NOT_COORDINATOR },
};

int sender_error(int err)
{
	for (size_t i = 0; i < ARRAY_CNT(results); i++)
		if (results[i].err == err)
			return results[i].error;
	return ERROR_NONE;
}

/* Producers abort after ILLEGAL_GENERATION. They do not know STALE_MEMBER_EPOCH, and would retry
 * an unknown topic until they time out. */
static int errno_of(int error)
{
	for (size_t i = 0; i < ARRAY_CNT(results); i++)
		if (results[i].error == error)
			return results[i].err;
	return error ? -EBADE : 0;
}

void sender_put_words(const struct roster_request *q, struct buf *out)
{
	struct call words = { .is_flexible = true, .out = out };

	buf_put_str(out, ROSTER_WORDS);
	out_i32(&words, q->epoch);
	out_text(&words, q->text[MEMBER_ID]);
	out_text(&words, q->text[MEMBER_INSTANCE]);
}

static void get_words(struct word words, struct roster_request *ret)
{
	struct call in = { .is_flexible = true };

	cur_init(&in.in, words.text + strlen(ROSTER_WORDS), words.len - strlen(ROSTER_WORDS));
	ret->epoch = in_i32(&in);
	ret->text[MEMBER_ID] = in_text(&in);
	ret->text[MEMBER_INSTANCE] = in_text(&in);
}

uint64_t sender_member(struct word words)
{
	struct roster_request q = { 0 };

	if (word_starts_with(words, ROSTER_WORDS))
		get_words(words, &q);
	return q.text[MEMBER_ID].len ? hash_xxh3(q.text[MEMBER_ID].text, q.text[MEMBER_ID].len) : 0;
}

static int check_roster(struct coordinator *c, struct coord_group *g, struct word words,
			struct word entries)
{
	struct roster_request q = { .now_ms = c->host->mono_us / 1000 };
	struct cursor in;
	struct roster_member *m = NULL;
	struct kafka_commit unused;
	uint32_t partition;
	const uint8_t *id;
	int error;

	get_words(words, &q);
	error = roster_check_commit(&g->kafka.roster, &q, true, &m);
	cur_init(&in, entries.text, entries.len);
	while (!error && (id = coord_decode_offset(&in, &partition, &unused))) {
		const struct be_topic *t = host_topic_by_id(c->host, id);

		/* Either this broker or the transaction's coordinator has older metadata. */
		if (!t)
			return -EREMOTE;
		error = roster_check_offset(m, q.epoch, t->name, id, partition);
	}
	if (error == ERROR_UNKNOWN_TOPIC_ID) {
		roster_on_recreated(&g->kafka.roster, &q);
		coord_touch(c, g);
	}
	return errno_of(error);
}

int sender_check(struct coordinator *c, struct coord_group *g, struct word words, bool is_member,
		 struct word entries)
{
	int r = -ESRCH;

	if (g->be.is_queue)
		return -ESRCH;
	if (!is_member)
		return 0;
	if (word_starts_with(words, ROSTER_WORDS))
		r = check_roster(c, g, words, entries);
	c->fenced += r != 0;
	return r;
}
