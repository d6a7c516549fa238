/* Tests references, modes and the global settings of the registry in the metadata. */
#include "tests/lib/fixtures/metadata_fixture.h"

static struct metadata_cmd command(const char *name, enum metadata_kind kind, uint32_t version)
{
	struct metadata_cmd cmd = {
		.kind = kind, .time_ms = NOW_MS, .mode = 0755, .schema_version = version
	};

	snprintf(cmd.name, sizeof(cmd.name), "%s", name);
	return cmd;
}

static int tell(struct metadata *md, const char *name, enum metadata_kind kind, uint32_t version)
{
	struct metadata_cmd cmd = command(name, kind, version);

	return apply(md, &cmd);
}

static const struct metadata_schema *last_of(const struct metadata *md, const char *name)
{
	return metadata_last_schema(metadata_find_subject(md, name));
}

/* The next version of a subject, which is created if necessary. */
static struct metadata_cmd next(struct metadata *md, const char *name, const char *text)
{
	struct metadata_cmd cmd = command(name, METADATA_SCHEMA_REGISTER, 1);
	const struct metadata_schema *last;

	if (!metadata_find_subject(md, name))
		assert_int_equal(tell(md, name, METADATA_SUBJECT_CREATE, 0), 0);
	last = last_of(md, name);
	cmd.schema_version += last ? last->version : 0;
	cmd.before_id = last ? last->id : 0;
	cmd.format = METADATA_FORMAT_MAX;
	cmd.schema = text;
	cmd.schema_len = (uint32_t)strlen(text);
	return cmd;
}

/* Registers a text. Unless target_id is 0, it references base/1 with that id. */
static int put(struct metadata *md, const char *name, const char *text, uint32_t target_id)
{
	struct metadata_cmd cmd = next(md, name, text);
	struct buf list = { 0 };
	int err;

	if (target_id)
		metadata_put_reference(&list,
				       &(struct metadata_reference){ "a b", "base", 1, target_id });
	cmd.references = list.data;
	cmd.references_len = (uint32_t)list.len;
	err = apply(md, &cmd);
	buf_fini(&list);
	return err;
}

static int purge_first(struct metadata *md, const char *name)
{
	struct metadata_cmd cmd = command(name, METADATA_SCHEMA_PURGE, 0);
	const struct metadata_deleted *d = metadata_deleted_from(md, 0);

	while (strcmp(d->subject, name) != 0)
		d = metadata_deleted_from(md, d->serial + 1);
	cmd.deleted_serial = d->serial;
	return apply(md, &cmd);
}

static int set_mode(struct metadata *md, const char *name, enum subject_mode mode, uint8_t force)
{
	struct metadata_cmd cmd = command(name, METADATA_REGISTRY_CONFIG, 0);

	cmd.config_mask = SUBJECT_SET_MODE | force;
	cmd.subject_mode = (uint8_t)mode;
	return apply(md, &cmd);
}

/* Replaces the state with what its snapshot holds, and checks the snapshot's version. */
static void reload(struct metadata **md)
{
	struct buf a = { 0 }, b = { 0 };

	metadata_encode(*md, &a);
	metadata_free(*md);
	assert_int_equal(metadata_decode(a.data, a.len, md), 0);
	metadata_encode(*md, &b);
	assert_int_equal(a.len, b.len);
	assert_memory_equal(a.data, b.data, a.len);
	buf_fini(&a);
	buf_fini(&b);
}

static void test_a_valid_id_keeps_its_references(void **state)
{
	struct metadata *md = fresh();
	struct metadata_reference ref = { "a b", "base", 1, 1 };

	assert_int_equal(put(md, "base", "old", 0), 0);
	assert_int_equal(put(md, "user", "text", 2), -ESTALE);
	assert_int_equal(put(md, "user", "text", 1), 0);
	reload(&md);
	assert_int_equal(tell(md, "base", METADATA_SCHEMA_SOFT_DELETE, 1), -ETXTBSY);
	assert_int_equal(tell(md, "user", METADATA_SCHEMA_SOFT_DELETE, 1), 0);
	assert_int_equal(tell(md, "base", METADATA_SCHEMA_DELETE, 1), -ETXTBSY);
	assert_int_equal(tell(md, "base", METADATA_SCHEMA_SOFT_DELETE, 1), 0);

	/* The version number is reused, and the same text with another target is another schema. */
	assert_int_equal(put(md, "base", "new", 0), 0);
	assert_int_equal(put(md, "user", "text", 1), -ESTALE);
	assert_int_equal(put(md, "user", "text", 3), 0);
	assert_int_equal(last_of(md, "user")->id, 4);
	reload(&md);
	assert_memory_equal(metadata_resolve(md, &ref)->text, "old", 3);
	assert_int_equal(purge_first(md, "base"), -ETXTBSY);
	assert_int_equal(purge_first(md, "user"), 0);
	assert_int_equal(purge_first(md, "base"), 0);
	assert_int_equal(tell(md, "user", METADATA_SCHEMA_DELETE, 1), 0);
	assert_int_equal(tell(md, "base", METADATA_SCHEMA_DELETE, 1), 0);
	reload(&md);
	metadata_free(md);
}

static void test_an_equal_schema_shares_its_id(void **state)
{
	struct metadata *md = fresh();
	struct metadata_cmd cmd;

	assert_int_equal(put(md, "a", "x", 0), 0);
	cmd = next(md, "b", " x");
	cmd.equal_id = 1;
	cmd.equal_hash = last_of(md, "a")->hash;
	assert_int_equal(apply(md, &cmd), 0);
	assert_int_equal(last_of(md, "b")->id, 1);

	/* Either text can be imported with the id, but an unrelated text cannot. */
	cmd = next(md, "c", " x");
	cmd.schema_id = 1;
	assert_int_equal(apply(md, &cmd), 0);
	cmd = next(md, "c", "y");
	cmd.schema_id = cmd.equal_id = 1;
	assert_int_equal(apply(md, &cmd), -EINVAL);

	/* The schema that the proposer compared with no longer exists. */
	cmd.schema_id = 0;
	assert_int_equal(apply(md, &cmd), 0);
	assert_int_equal(last_of(md, "c")->id, 2);
	metadata_free(md);
}

static void test_modes(void **state)
{
	struct metadata *md = fresh();
	struct metadata_cmd cmd;

	assert_int_equal(set_mode(md, "", SUBJECT_READONLY, 0), 0);
	reload(&md);
	assert_int_equal(put(md, "s", "1", 0), -EPERM);
	assert_int_equal(tell(md, "s", METADATA_SUBJECT_CONFIG, 0), -EPERM);
	assert_int_equal(set_mode(md, "s", SUBJECT_READWRITE, 0), 0);
	assert_int_equal(put(md, "s", "1", 0), 0);
	assert_int_equal(set_mode(md, "", SUBJECT_READONLY_OVERRIDE, 0), 0);
	reload(&md);
	assert_int_equal(put(md, "s", "2", 0), -EPERM);
	assert_int_equal(tell(md, "s", METADATA_SCHEMA_DELETE, 1), -EPERM);
	assert_int_equal(set_mode(md, "", SUBJECT_IMPORT, 0), -ENOTEMPTY);
	assert_int_equal(set_mode(md, "", SUBJECT_MODE_UNSET, 0), 0);
	assert_int_equal(set_mode(md, "s", SUBJECT_IMPORT, 0), -ENOTEMPTY);
	assert_int_equal(set_mode(md, "s", SUBJECT_IMPORT, SUBJECT_SET_FORCE), 0);
	cmd = next(md, "s", "2");
	assert_int_equal(apply(md, &cmd), -EPERM);
	cmd.schema_id = 50;
	assert_int_equal(apply(md, &cmd), 0);
	assert_int_equal(set_mode(md, "missing", SUBJECT_READONLY, 0), -ENOENT);
	metadata_free(md);
}

static void test_a_slash_in_a_name_survives_a_snapshot(void **state)
{
	struct metadata *md = fresh();

	assert_int_equal(tell(md, "a/b", METADATA_SUBJECT_CREATE, 0), -EINVAL);
	assert_int_equal(tell(md, "a%2fb", METADATA_SUBJECT_CREATE, 0), -EINVAL);
	assert_int_equal(tell(md, "a%2Fb", METADATA_SUBJECT_CREATE, 0), 0);
	reload(&md);
	metadata_free(md);
}

static struct metadata_cmd with_contract(struct metadata_cmd cmd, enum metadata_kind kind,
					 const char *contract)
{
	cmd.kind = kind;
	cmd.contract = (const uint8_t *)contract;
	cmd.contract_len = (uint32_t)strlen(contract);
	return cmd;
}

static int amend(struct metadata *md, const char *name, const char *contract)
{
	struct metadata_cmd cmd =
		with_contract(command(name, METADATA_NOOP, 1), METADATA_SCHEMA_AMEND, contract);

	cmd.schema_id = last_of(md, name)->id;
	cmd.equal_hash = last_of(md, name)->hash;
	return apply(md, &cmd);
}

static void test_a_contract_is_part_of_the_identity(void **state)
{
	struct metadata *md = fresh(), *copy;
	struct metadata_cmd cmd;
	char message[SENTENCE_MAX];

	assert_int_equal(put(md, "plain", "text", 0), 0);
	assert_int_equal(put(md, "gone", "text", 0), 0);
	assert_int_equal(tell(md, "gone", METADATA_SCHEMA_SOFT_DELETE, 1), 0);
	cmd = with_contract(next(md, "ruled", "text"), METADATA_SCHEMA_CONTRACT, "one");
	assert_int_equal(metadata_copy(md, &copy), 0);
	assert_int_equal(metadata_rehearse(copy, &cmd, message), 0);
	assert_int_equal(last_of(copy, "ruled")->id, 2);
	assert_null(last_of(md, "ruled"));
	metadata_free(copy);
	assert_int_equal(apply(md, &cmd), 0);
	reload(&md);

	assert_int_equal(amend(md, "plain", "one"), -EINVAL);
	assert_int_equal(set_mode(md, "gone", SUBJECT_READONLY, 0), 0);
	assert_int_equal(amend(md, "plain", "two"), -EPERM);
	assert_int_equal(set_mode(md, "gone", SUBJECT_MODE_UNSET, 0), 0);
	assert_int_equal(amend(md, "plain", "two"), 0);
	assert_int_equal(amend(md, "plain", "three"), -ESTALE);
	assert_int_equal(metadata_owned(md, 0, OWNED_SCHEMA_BYTES), 3 * 7);
	reload(&md);
	assert_int_equal(metadata_owned(md, 0, OWNED_SCHEMA_BYTES), 3 * 7);
	assert_memory_equal(metadata_deleted_from(md, 0)->schema->contract, "two", 3);

	assert_int_equal(purge_first(md, "gone"), 0);
	assert_int_equal(tell(md, "plain", METADATA_SCHEMA_DELETE, 1), 0);
	assert_int_equal(tell(md, "ruled", METADATA_SCHEMA_DELETE, 1), 0);
	assert_int_equal(metadata_owned(md, 0, OWNED_SCHEMA_BYTES), 0);
	reload(&md);
	metadata_free(md);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_a_valid_id_keeps_its_references),
		cmocka_unit_test(test_an_equal_schema_shares_its_id),
		cmocka_unit_test(test_modes),
		cmocka_unit_test(test_a_contract_is_part_of_the_identity),
		cmocka_unit_test(test_a_slash_in_a_name_survives_a_snapshot),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
