/*
 * The sections of an access command, and the lines of cluster/acls. An accepted input must give a
 * state that survives a snapshot, and whose rules can be written back as they are listed.
 */
#include "raft/metadata/access/acls.h"

#include "tests/lib/fixtures/fuzz.h"

static void check_listing(const struct access *a, const struct acl_rule *rule)
{
	char message[SENTENCE_MAX];
	struct buf line = { 0 };
	struct acl_rule again;
	unsigned ops;

	acl_print(rule, &line);
	CHECK(memchr(line.data, '\n', line.len) == line.data + line.len - 1);
	CHECK(!acl_parse((struct word){ (char *)line.data, line.len - 1 }, &again, &ops, message));
	again.op = rule->op;
	CHECK(!acl_check_intent(&again, message));
	CHECK(ops == 1U << rule->op && acls_has(a, &again) && again.is_prefix == rule->is_prefix);
	buf_fini(&line);
}

/* Returns whether the sections were accepted. */
static bool try_sections(const void *data, size_t len)
{
	struct access a = { 0 }, copy = { 0 };
	char message[SENTENCE_MAX];
	struct acl_walk walk = { 0 };
	struct buf snapshot = { 0 };
	struct acl_rule rule;

	if (access_check_framing(data, len) || access_check(&a, data, len, message))
		return false;
	access_apply(&a, data, len);
	while (acls_next(&a, &walk, &rule))
		check_listing(&a, &rule);
	access_encode(&a, &snapshot);
	CHECK(!access_decode(snapshot.data, snapshot.len, &copy));
	access_fini(&a);
	access_fini(&copy);
	buf_fini(&snapshot);
	return true;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	struct buf change = { 0 }, section = { 0 };
	char message[SENTENCE_MAX];
	struct acl_rule rule;
	unsigned ops;

	try_sections(data, len);
	if (acl_parse((struct word){ (const char *)data, len }, &rule, &ops, message))
		return 0;
	acl_put_change(&change, &rule, false);
	access_put_section(&section, ACCESS_ACLS, &change);
	CHECK(try_sections(section.data, section.len));
	buf_fini(&change);
	buf_fini(&section);
	return 0;
}
