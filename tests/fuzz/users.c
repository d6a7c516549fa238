/* Fuzzes the changes of the table of users, cluster/verifiers, the lines of cluster/users, and the
 * messages of a SCRAM client. */
#include "daemon/access/user_text.h"
#include "programs/security/scram.h"
#include "tests/lib/fixtures/fuzz.h"

#include <stdlib.h>

/* A listed line parses to the same user. */
static void check_line(const struct access_user *u)
{
	char message[SENTENCE_MAX];
	struct buf text = { 0 };
	struct user_line l;

	user_line_print(u, &text);
	CHECK(!user_line_parse((struct word){ (char *)text.data, text.len - 1 }, false, &l,
			       message));
	CHECK(!strcmp(l.put.name, u->name) && l.put.uid == u->uid && l.put.gid == u->gid);
	CHECK(l.put.group_cnt == u->group_cnt && l.list.label_cnt == u->token_cnt);
	buf_fini(&text);
}

static void check_table(const struct access *a)
{
	struct buf bytes = { 0 }, again = { 0 };
	const struct access_user *u;
	struct access copy = { 0 };

	for (uint32_t i = 0; (u = access_user_at(a, i)); i++) {
		CHECK(access_user_find(a, u->name) == u && access_user_find_uid(a, u->uid) == u);
		for (uint32_t j = 0; j < u->token_cnt; j++)
			CHECK(access_token_find(a, u->tokens[j]->hash) == u->tokens[j]);
		check_line(u);
	}
	access_verifiers_encode(a, true, &bytes);
	CHECK(!access_verifiers_decode(bytes.data, bytes.len, &copy));
	access_verifiers_encode(&copy, true, &again);
	CHECK(fuzz_equal(bytes.data, bytes.len, again.data, again.len));
	access_fini(&copy);
	buf_fini(&bytes);
	buf_fini(&again);
}

/* The first byte selects how many changes form one command. */
static void run_changes(const uint8_t *data, size_t len)
{
	struct cursor all, command;
	char message[SENTENCE_MAX];
	struct access a = { 0 };
	struct buf text = { 0 };
	struct user_change c;
	unsigned size;

	cur_init(&all, data, len);
	size = cur_get_u8(&all) % 4 + 1U;
	while (cur_left(&all)) {
		size_t start = all.pos;

		for (unsigned i = 0; i < size && user_change_next(&all, &c); i++)
			;
		cur_init(&command, data + start, all.pos - start);
		access_users_ops.describe(command, &text);
		if (!access_users_ops.check(&a, command, message))
			access_users_ops.apply(&a, command);
	}
	if (access_users_version(&a) <= INT64_MAX)
		check_table(&a);
	access_fini(&a);
	if (!access_verifiers_decode(data, len, &a))
		check_table(&a);
	access_fini(&a);
	buf_fini(&text);
}

/* Whatever parses is also a valid change. */
static void parse_line(struct word line, bool is_removal)
{
	char message[SENTENCE_MAX];
	struct buf bytes = { 0 };
	struct user_change c;
	struct user_line l;
	struct cursor cur;

	if (user_line_parse(line, is_removal, &l, message))
		return;
	user_change_encode(&l.put, &bytes);
	user_change_encode(&l.list, &bytes);
	cur_init(&cur, bytes.data, bytes.len);
	CHECK(user_change_next(&cur, &c) && user_change_next(&cur, &c) && !cur_left(&cur));
	buf_fini(&bytes);
}

/* A newline separates the client's two messages. */
static void log_in(struct word text)
{
	const char *end = memchr(text.text, '\n', text.len);
	struct word first = { text.text, end ? (size_t)(end - text.text) : text.len };
	struct scram s = { .offer = { .iterations = SCRAM_ITERATIONS_MIN, .salt_len = 1 } };
	struct buf out = { 0 };

	if (scram_take_first(&s, first) && end) {
		scram_put_challenge(&s, word_of("N"), &out);
		if (scram_take_final(&s, (struct word){ end + 1, text.len - first.len - 1 }))
			CHECK(!scram_verify(&s, &s.offer, &out));
	}
	scram_fini(&s);
	buf_fini(&out);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	char *copy = fuzz_copy(data, len);

	run_changes((uint8_t *)copy, len);
	parse_line((struct word){ copy, len }, false);
	parse_line((struct word){ copy, len }, true);
	log_in((struct word){ copy, len });
	free(copy);
	return 0;
}
