/*
 * The changes of the quotas table, and the lines of cluster/quotas. An accepted input must give a
 * table that survives a snapshot, and whose listing can be written back.
 */
#include "raft/metadata/access/quotas.h"

#include "tests/lib/fixtures/fuzz.h"

static void check_listing(const struct quota *q)
{
	char names[QUOTA_DIMENSION_CNT][QUOTA_NAME_MAX], message[SENTENCE_MAX];
	struct buf line = { 0 }, first = { 0 }, second = { 0 };
	struct quota again;
	int r;

	quota_print(q, &line);
	ASSERT(memchr(line.data, '\n', line.len) == line.data + line.len - 1);
	r = quota_parse((struct word){ (char *)line.data, line.len - 1 }, false, names, &again,
			message);
	ASSERT(!r);
	quota_put_change(&first, q);
	quota_put_change(&second, &again);
	ASSERT(first.len == second.len && !memcmp(first.data, second.data, first.len));
	buf_fini(&line);
	buf_fini(&first);
	buf_fini(&second);
}

/* Returns whether the changes were accepted. */
static bool try_changes(const void *data, size_t len)
{
	struct access a = { 0 }, copy = { 0 };
	char message[SENTENCE_MAX];
	const struct quota *q;
	struct buf b = { 0 };
	struct cursor c;
	bool is_valid;
	int r;

	cur_init(&c, data, len);
	quotas_ops.describe(c, &b);
	buf_reset(&b);
	is_valid = !quotas_ops.check(&a, c, message);
	if (is_valid)
		quotas_ops.apply(&a, c);
	for (uint32_t i = 0; (q = quotas_at(&a, i)); i++) {
		ASSERT(q->set && quotas_find(&a, q->entity) == q);
		check_listing(q);
	}
	access_encode(&a, &b);
	r = access_decode(b.data, b.len, &copy);
	ASSERT(!r);
	access_fini(&a);
	access_fini(&copy);
	buf_fini(&b);
	return is_valid;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	char names[QUOTA_DIMENSION_CNT][QUOTA_NAME_MAX], message[SENTENCE_MAX];

	try_changes(data, len);
	for (int is_removal = 0; is_removal < 2; is_removal++) {
		struct buf change = { 0 };
		struct quota q;
		bool is_valid;

		if (quota_parse((struct word){ (const char *)data, len }, is_removal, names, &q,
				message))
			continue;
		quota_put_change(&change, &q);
		is_valid = try_changes(change.data, change.len);
		ASSERT(is_valid);
		buf_fini(&change);
	}
	return 0;
}
