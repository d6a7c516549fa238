/* Tests subjects and their schemas in the metadata. */
#include "tests/lib/fixtures/metadata_fixture.h"

static struct metadata_cmd subject_cmd(const char *name, enum metadata_kind kind)
{
	struct metadata_cmd cmd = {
		.kind = kind, .time_ms = NOW_MS, .uid = 1000, .gid = 100, .mode = 0750
	};

	snprintf(cmd.name, sizeof(cmd.name), "%s", name);
	return cmd;
}

static int tell(struct metadata *md, const char *name, enum metadata_kind kind)
{
	struct metadata_cmd cmd = subject_cmd(name, kind);

	return apply(md, &cmd);
}

static int put(struct metadata *md, const char *name, uint32_t version, const char *text)
{
	struct metadata_cmd cmd = subject_cmd(name, METADATA_SCHEMA_PUT);
	const struct metadata_subject *s = metadata_find_subject(md, name);
	const struct metadata_schema *last = s ? metadata_last_schema(s) : NULL;

	cmd.schema_version = version;
	cmd.before_id = last ? last->id : 0;
	cmd.format = 1;
	cmd.schema = text;
	cmd.schema_len = (uint32_t)strlen(text);
	return apply(md, &cmd);
}

static int drop(struct metadata *md, const char *name, uint32_t version)
{
	struct metadata_cmd cmd = subject_cmd(name, METADATA_SCHEMA_DELETE);

	cmd.schema_version = version;
	return apply(md, &cmd);
}

static uint32_t id_of(const struct metadata *md, const char *name, uint32_t version)
{
	const struct metadata_schema *s =
		metadata_schema_from(metadata_find_subject(md, name), version);

	assert_int_equal(s->version, version);
	return s->id;
}

static void test_versions_are_written_once_and_upwards(void **state)
{
	struct metadata *md = fresh();

	assert_int_equal(put(md, "s", 1, "{}"), -ENOENT);
	assert_int_equal(tell(md, "s", METADATA_SUBJECT_CREATE), 0);
	assert_int_equal(tell(md, "s", METADATA_SUBJECT_CREATE), -EEXIST);
	assert_int_equal(tell(md, "a b", METADATA_SUBJECT_CREATE), -EINVAL);
	assert_int_equal(put(md, "s", 0, "{}"), -EINVAL);
	assert_int_equal(put(md, "s", 2, "{}"), 0);
	assert_int_equal(put(md, "s", 2, "{}"), 0);
	assert_int_equal(put(md, "s", 2, "true"), -EEXIST);
	assert_string_equal(
		result.sentence,
		"version 2 already exists and cannot be changed: the next version is 3");
	assert_int_equal(put(md, "s", 1, "{}"), -EINVAL);
	assert_int_equal(put(md, "s", 3, "true"), 0);
	assert_int_equal(metadata_find_subject(md, "s")->schema_cnt, 2);
	metadata_free(md);
}

/* A schema that was checked against an outdated version must be checked again. */
static void test_a_version_that_was_checked_too_early(void **state)
{
	struct metadata *md = fresh();
	struct metadata_cmd cmd = subject_cmd("s", METADATA_SCHEMA_PUT);

	assert_int_equal(tell(md, "s", METADATA_SUBJECT_CREATE), 0);
	assert_int_equal(put(md, "s", 1, "{}"), 0);
	cmd.schema_version = 2;
	cmd.format = 1;
	cmd.schema = "1";
	cmd.schema_len = 1;
	assert_int_equal(apply(md, &cmd), -ESTALE);
	metadata_free(md);
}

static void test_a_text_has_one_id(void **state)
{
	struct metadata *md = fresh();
	uint32_t id;

	assert_int_equal(tell(md, "a", METADATA_SUBJECT_CREATE), 0);
	assert_int_equal(tell(md, "b", METADATA_SUBJECT_CREATE), 0);
	assert_int_equal(put(md, "a", 1, "{}"), 0);
	assert_int_equal(put(md, "a", 2, "true"), 0);
	assert_int_equal(put(md, "b", 1, "true"), 0);
	id = id_of(md, "a", 2);
	assert_int_not_equal(id, id_of(md, "a", 1));
	assert_int_equal(id, id_of(md, "b", 1));
	/* The ID of a deleted schema is not reused. */
	assert_int_equal(drop(md, "b", 1), 0);
	assert_int_equal(drop(md, "a", 2), 0);
	assert_int_equal(put(md, "a", 2, "false"), 0);
	assert_int_equal(id_of(md, "a", 2), id + 1);
	metadata_free(md);
}

static int set_schema(struct metadata *md, const char *subject)
{
	struct metadata_cmd cmd = { .kind = METADATA_CONFIG, .time_ms = NOW_MS };

	memcpy(cmd.topic_id, metadata_find_topic(md, "t")->id, 16);
	cmd.change_cnt = 1;
	cmd.changes[0] = (struct setting_change){ .setting = TOPIC_SCHEMA,
						  .reset = !*subject,
						  .text = subject,
						  .text_len = strlen(subject) };
	return apply(md, &cmd);
}

static void test_a_schema_that_a_topic_needs_stays(void **state)
{
	struct metadata *md = fresh();
	struct metadata_cmd cmd = { .kind = METADATA_CREATE,
				    .time_ms = NOW_MS,
				    .partition_cnt = 1,
				    .name = "t",
				    .topic_id = { 7 } };

	assert_int_equal(apply(md, &cmd), 0);
	assert_int_equal(set_schema(md, "s"), -EINVAL);
	assert_int_equal(tell(md, "s", METADATA_SUBJECT_CREATE), 0);
	assert_int_equal(set_schema(md, "s"), -EINVAL);
	assert_string_equal(result.sentence, "schema=s: schemas/s has no version yet");
	assert_int_equal(put(md, "s", 1, "{}"), 0);
	assert_int_equal(set_schema(md, "s"), 0);
	assert_int_equal(drop(md, "s", 1), -EBUSY);
	assert_int_equal(set_schema(md, ""), 0);
	assert_int_equal(tell(md, "s", METADATA_SUBJECT_DELETE), -ENOTEMPTY);
	assert_int_equal(drop(md, "s", 1), 0);
	assert_int_equal(drop(md, "s", 1), -ENOENT);
	assert_int_equal(tell(md, "s", METADATA_SUBJECT_DELETE), 0);
	assert_null(metadata_find_subject(md, "s"));
	metadata_free(md);
}

static void test_a_snapshot_has_subjects(void **state)
{
	struct metadata *md = fresh(), *got = NULL;
	const struct metadata_subject *s;
	struct metadata_cmd cmd = subject_cmd("s", METADATA_SUBJECT_CONFIG);
	struct buf b, again;

	assert_int_equal(tell(md, "s", METADATA_SUBJECT_CREATE), 0);
	cmd.compatibility = 3;
	assert_int_equal(apply(md, &cmd), 0);
	assert_int_equal(put(md, "s", 1, "{}"), 0);
	assert_int_equal(put(md, "s", 7, "true"), 0);
	buf_init(&b);
	buf_init(&again);
	metadata_encode(md, &b);
	assert_int_equal(metadata_decode(b.data, b.len, &got), 0);
	metadata_encode(got, &again);
	assert_int_equal(b.len, again.len);
	assert_memory_equal(b.data, again.data, b.len);
	s = metadata_find_subject_serial(got, metadata_find_subject(md, "s")->serial);
	assert_string_equal(s->name, "s");
	assert_int_equal(s->config.compatibility, 3);
	assert_int_equal(metadata_schema_from(s, 2)->version, 7);
	assert_memory_equal(metadata_last_schema(s)->text, "true", 4);
	buf_fini(&b);
	buf_fini(&again);
	metadata_free(md);
	metadata_free(got);
}

static void test_a_soft_deleted_id_survives_a_snapshot(void **state)
{
	struct metadata *md = fresh(), *got = NULL;
	struct metadata_cmd cmd = subject_cmd("s", METADATA_SCHEMA_SOFT_DELETE);
	const struct metadata_deleted *d;
	struct buf b;

	assert_int_equal(tell(md, "s", METADATA_SUBJECT_CREATE), 0);
	assert_int_equal(put(md, "s", 1, "{}"), 0);
	cmd.schema_version = 1;
	assert_int_equal(apply(md, &cmd), 0);
	assert_int_equal(apply(md, &cmd), -ENOENT);
	/* The same text has the same ID, and deleting it again adds no entry. */
	assert_int_equal(put(md, "s", 1, "{}"), 0);
	assert_int_equal(id_of(md, "s", 1), 1);
	assert_int_equal(apply(md, &cmd), 0);
	assert_int_equal(tell(md, "s", METADATA_SUBJECT_DELETE), 0);

	buf_init(&b);
	metadata_encode(md, &b);
	assert_int_equal(metadata_decode(b.data, b.len, &got), 0);
	d = metadata_deleted_from(got, 0);
	assert_string_equal(d->subject, "s");
	assert_int_equal(d->mode, 0750);
	assert_int_equal(d->schema->id, 1);
	assert_memory_equal(d->schema->text, "{}", 2);
	assert_null(metadata_deleted_from(got, d->serial + 1));

	/* Without soft-deleted schemas the snapshot has the previous format again. */
	cmd = subject_cmd("s", METADATA_SCHEMA_PURGE);
	cmd.deleted_serial = d->serial;
	assert_int_equal(apply(md, &cmd), 0);
	assert_int_equal(apply(md, &cmd), -ENOENT);
	assert_null(metadata_deleted_from(md, 0));
	buf_fini(&b);
	metadata_free(md);
	metadata_free(got);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_versions_are_written_once_and_upwards),
		cmocka_unit_test(test_a_version_that_was_checked_too_early),
		cmocka_unit_test(test_a_text_has_one_id),
		cmocka_unit_test(test_a_schema_that_a_topic_needs_stays),
		cmocka_unit_test(test_a_snapshot_has_subjects),
		cmocka_unit_test(test_a_soft_deleted_id_survives_a_snapshot),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
