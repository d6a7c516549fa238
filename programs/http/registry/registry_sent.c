#include "programs/http/registry/registry_sent.h"

#include "lib/base/limits.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>

static bool take_type(struct scan *s, struct sent *ret)
{
	struct scan_value value;

	if (!scan_value(s, &value) || value.type == SCAN_NULL)
		return !s->why;
	for (const struct registry_format *f = registry_formats; f->name; f++) {
		if (scan_is(&value, f->type)) {
			ret->format = f->name;
			return true;
		}
	}
	return scan_fail(s, "schemaType must be AVRO, JSON or PROTOBUF");
}

/* Clients send null, 0 or -1 for a number that they leave to the registry. Anything else that is
 * not a number up to max yields UINT64_MAX. */
static void take_requested(struct scan *s, uint64_t max, uint64_t *ret)
{
	struct scan_value value;

	*ret = 0;
	if (!scan_value(s, &value) || value.type == SCAN_NULL ||
	    (value.type == SCAN_NUMBER && value.len == 2 && !memcmp(value.text, "-1", 2)))
		return;
	if (value.type != SCAN_NUMBER || !scan_uint(&value, max, ret))
		*ret = UINT64_MAX;
}

static void take_string(struct scan *s, struct buf *ret)
{
	struct scan_value value;

	buf_reset(ret);
	if (scan_value(s, &value) && value.type == SCAN_STRING)
		scan_decode(&value, ret);
}

/* Whether the text can be the value of a field in a line. Only the last field may have spaces. */
static bool is_field(const uint8_t *text, size_t len, bool is_last)
{
	for (size_t i = 0; i < len; i++)
		if (text[i] < ' ' || (text[i] == ' ' && (!is_last || i + 1 == len)))
			return false;
	return len;
}

static void take_reference(struct scan *s, struct buf *out)
{
	struct buf name = { 0 }, subject = { 0 };
	struct scan_value field, ignored;
	uint64_t version = UINT64_MAX;

	scan_open(s, '{');
	while (scan_member(s, &field)) {
		if (scan_is(&field, "name"))
			take_string(s, &name);
		else if (scan_is(&field, "subject"))
			take_string(s, &subject);
		else if (scan_is(&field, "version"))
			take_requested(s, SCHEMA_VERSION_MAX, &version);
		else
			scan_value(s, &ignored);
	}
	if (version == UINT64_MAX || !is_field(name.data, name.len, true) ||
	    !is_field(subject.data, subject.len, false))
		scan_fail(s, "a reference needs a valid name, subject and version");
	buf_put_str(out, "reference subject=");
	for (size_t i = 0; i < subject.len; i++) {
		if (subject.data[i] == '/')
			buf_put_str(out, REGISTRY_SLASH);
		else
			buf_put_u8(out, subject.data[i]);
	}
	if (version)
		buf_printf(out, " version=%llu name=", (unsigned long long)version);
	else
		buf_put_str(out, " version=latest name=");
	buf_put(out, name.data, name.len);
	buf_put_u8(out, '\n');
	buf_fini(&name);
	buf_fini(&subject);
}

static void take_references(struct scan *s, struct buf *out)
{
	struct scan_value null;

	buf_reset(out);
	if (scan_peek(s) == 'n') {
		scan_value(s, &null);
		return;
	}
	scan_open(s, '[');
	while (scan_element(s))
		take_reference(s, out);
}

/* Adds a field to the header's line with the contract, which the broker validates. */
static void take_contract(struct scan *s, const char *name, struct buf *line)
{
	struct scan_value value;

	if (!scan_value(s, &value) || value.type == SCAN_NULL)
		return;
	if (value.type != SCAN_OBJECT) {
		scan_fail(s, "metadata and ruleSet must be objects");
		return;
	}
	buf_printf(line, "%s\"%s\":", line->len ? "," : "contract {", name);
	for (size_t i = 0; i < value.len; i++)
		buf_put_u8(line, value.text[i] == '\n' ? ' ' : (uint8_t)value.text[i]);
}

bool sent_take(struct request *q, struct sent *ret)
{
	struct scan_value name, ignored;
	struct buf schema = { 0 }, contract = { 0 };
	struct scan s;

	ret->format = "avro";
	scan_init(&s, q->body.data, q->body.len);
	scan_open(&s, '{');
	while (scan_member(&s, &name)) {
		if (scan_is(&name, "schemaType"))
			take_type(&s, ret);
		else if (scan_is(&name, "references"))
			take_references(&s, &ret->text);
		else if (scan_is(&name, "id"))
			take_requested(&s, SCHEMA_IMPORT_ID_MAX, &ret->id);
		else if (scan_is(&name, "version"))
			take_requested(&s, SCHEMA_VERSION_MAX, &ret->version);
		else if (scan_is(&name, "schema"))
			take_string(&s, &schema);
		else if (scan_is(&name, "metadata"))
			take_contract(&s, "metadata", &contract);
		else if (scan_is(&name, "ruleSet"))
			take_contract(&s, "ruleSet", &contract);
		else
			scan_value(&s, &ignored);
	}
	if (scan_end(&s) && !schema.len)
		scan_fail(&s, "field \"schema\" is required and must be a non-empty string");
	buf_put(&ret->text, contract.data, contract.len);
	buf_put_str(&ret->text, contract.len ? "}\n" : "");
	/* The dashes keep the mount from reading the start of the schema as a reference. */
	buf_put_str(&ret->text, "---\n");
	buf_put(&ret->text, schema.data, schema.len);
	if (buf_err(&schema) || buf_err(&contract) || buf_err(&ret->text))
		refuse(&q->refusal, ENOMEM, "not enough memory for the schema");
	else if (s.why)
		refuse_http(&q->refusal, 422, "%s", s.why);
	buf_fini(&schema);
	buf_fini(&contract);
	return !q->refusal.status || registry_refuse(q, q->refusal.err ? 0 : REGISTRY_BAD_SCHEMA);
}

static bool write_all(struct mount_file *f, const void *data, size_t len, struct refusal *r)
{
	for (size_t pos = 0; pos < len;) {
		ssize_t done = mount_file_write(f, (const char *)data + pos,
						MIN(len - pos, (size_t)ATOMIC_WRITE_MAX),
						MOUNT_POS_CURRENT, r);

		if (done <= 0)
			return false;
		pos += (size_t)done;
	}
	return true;
}

/* Returns the length. */
static size_t print_request(char ret[512], const char *verb, const char *subject,
			    const struct sent *sent, struct lookup how)
{
	char version[32] = "", id[32] = "";

	if (how.version)
		snprintf(version, sizeof(version), " version=%llu",
			 (unsigned long long)how.version);
	if (how.id)
		snprintf(id, sizeof(id), " id=%llu", (unsigned long long)how.id);
	snprintf(ret, 512, "%s subject=%s format=%s%s%s deleted=%s exact=%s\n", verb, subject,
		 sent->format, version, id, how.with_deleted ? "true" : "false",
		 how.is_exact ? "true" : "false");
	return strlen(ret);
}

static bool query(struct request *q, const char *verb, struct lookup how, const struct sent *sent,
		  struct buf *out)
{
	struct mount_file *f;
	char line[512];
	ssize_t len = -1;

	if (!is_field((const uint8_t *)q->name, strlen(q->name), false)) {
		refuse_http(&q->refusal, 422, "a subject name cannot contain whitespace");
		return registry_refuse(q, REGISTRY_BAD_SUBJECT);
	}
	f = mount_file_open(&q->http->mount, O_RDWR, &q->refusal, "schemas/@query");
	if (f && write_all(f, line, print_request(line, verb, q->name, sent, how), &q->refusal) &&
	    write_all(f, sent->text.data, sent->text.len, &q->refusal)) {
		/* The broker compares a limited number of schemas for each read. */
		do
			len = mount_file_read(f, out, 64 * KIB, &q->refusal);
		while (len == -EAGAIN || len == -EINTR);
	}
	mount_file_close(f);
	return len >= 0 || registry_refuse(q, q->refusal.err == EBADMSG ? REGISTRY_BAD_SCHEMA : 0);
}

bool sent_look_up(struct request *q, const struct sent *sent, struct lookup how, struct buf *line,
		  struct registered *ret)
{
	size_t pos = 0;

	*ret = (struct registered){ 0 };
	buf_reset(line);
	if (!query(q, "lookup", how, sent, line))
		return false;
	registry_next(line, &pos, ret);
	return true;
}

bool sent_check(struct request *q, const struct sent *sent, uint64_t version)
{
	struct buf out = { 0 };
	bool good = query(q, "check", (struct lookup){ .version = version }, sent, &out);

	buf_fini(&out);
	return good;
}
