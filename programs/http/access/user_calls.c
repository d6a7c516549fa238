/* Endpoints for cluster/users, and the one that describes the caller. */
#include "lib/base/anonymous.h"
#include "lib/base/hex.h"
#include "lib/base/word_parse.h"
#include "programs/http/access/table.h"
#include "programs/http/calls.h"
#include "raft/metadata/access/user_change.h"
#include "shared/client/usage.h"

#include <sys/random.h>
#include <unistd.h>

#define TOKEN_BYTES 20U

/* ---- Listing ---- */

static bool put_user(struct word line, struct buf *out)
{
	struct word name, groups, rest;

	if (!text_word(&line, &name))
		return false;
	groups = text_value(line, "groups");
	buf_put_str(out, "\"name\":");
	word_put(name, out);
	buf_printf(out, ",\"uid\":%llu,\"gid\":%llu,\"groups\":[%.*s],\"credentials\":[",
		   (unsigned long long)word_uint(text_value(line, "uid")),
		   (unsigned long long)word_uint(text_value(line, "gid")), (int)groups.len,
		   groups.text);
	for (rest = text_value(line, "credentials"); rest.len;) {
		word_put(word_take_item(&rest, ','), out);
		buf_put_str(out, rest.len ? "," : "");
	}
	buf_put_u8(out, ']');
	return true;
}

bool call_user_list(struct request *q, struct answer *a)
{
	return table_list(q, a, "users", put_user);
}

bool call_me(struct request *q, struct answer *a)
{
	struct buf text = { 0 }, *out = &a->body;
	bool good = mount_read(&q->http->mount, &text, &q->refusal, USAGE_FILE);
	struct word line, key;

	buf_put_str(out, "{\"name\":");
	if (q->user)
		word_put(word_of(q->user->name), out);
	else
		buf_put_str(out, "null");
	buf_printf(out, ",\"uid\":%u,\"gid\":%u,\"limits\":{", q->user ? q->user->uid : geteuid(),
		   q->user ? q->user->gid : getegid());
	for (size_t pos = 0, cnt = 0; good && text_line(&text, &pos, &line); cnt++) {
		if (!text_word(&line, &key))
			break;
		buf_put_str(out, cnt ? "," : "");
		word_put(key, out);
		buf_put_u8(out, ':');
		text_put_words(line, out);
	}
	buf_put_str(out, "}}\n");
	buf_fini(&text);
	return good;
}

/* ---- Changes. Each function appends words to the line, which does not have the name yet ---- */

static void take_id(struct table_change *c, const char *field, const char *prefix)
{
	uint64_t id = 0;

	if (table_take_number(c, field, UINT32_MAX - 1, &id))
		buf_printf(&c->lines, "%s%llu", prefix, (unsigned long long)id);
}

static void take_groups(struct table_change *c)
{
	buf_put_str(&c->lines, " groups=");
	scan_open(&c->scan, '[');
	for (unsigned cnt = 0; scan_element(&c->scan); cnt++) {
		if (cnt == ACCESS_USER_GROUPS_MAX)
			table_fail(c, "a user can have at most %u groups", ACCESS_USER_GROUPS_MAX);
		take_id(c, "a group", cnt ? "," : "");
	}
}

static void take_password(struct table_change *c)
{
	char password[TABLE_STRING_MAX + 1] = "";

	table_take_string(c, "password", TABLE_STRING_MAX, password);
	buf_put_str(&c->lines, " password=\"");
	for (const char *at = password; *at; at++) {
		if (*at == '"' || *at == '\\')
			buf_put_u8(&c->lines, '\\');
		buf_put_u8(&c->lines, (uint8_t)*at);
	}
	buf_put_u8(&c->lines, '"');
}

static void take_token(struct table_change *c, const char *token)
{
	char label[ACCESS_TOKEN_LABEL_MAX + 1] = "";

	table_take_string(c, "generate_token", ACCESS_TOKEN_LABEL_MAX, label);
	if (!access_token_label_is_valid(word_of(label)))
		table_fail(c, "a token's label can have only letters, digits, '.', '_' and '-'");
	buf_printf(&c->lines, " token%s%s=%s", *label ? "." : "", label, token);
}

/* A line without any credential would remove the user. */
static void take_credentials(struct table_change *c)
{
	char name[sizeof("token.") + ACCESS_TOKEN_LABEL_MAX] = "";

	scan_open(&c->scan, '[');
	while (c->lines.len <= ATOMIC_WRITE_MAX && scan_element(&c->scan) &&
	       table_take_string(c, "a credential", sizeof(name) - 1, name)) {
		/* The names of all credentials consist of the characters of a label. */
		for (const char *at = name; *at; at++)
			if (!access_token_label_is_valid((struct word){ at, 1 }))
				table_fail(c, "invalid name of a credential");
		if (!*name)
			break;
		buf_printf(&c->lines, " %s", name);
	}
	if (!*name)
		table_fail(c, "credentials and their names cannot be empty");
}

static void finish_line(struct table_change *c, const struct request *q, const char *name)
{
	const char *fault = access_user_name_fault(word_of(name));
	struct buf line = { .err = buf_err(&c->lines) };

	if (fault)
		table_fail(c, "%s", fault);
	buf_put_str(&line, q->user ? "" : ANONYMOUS_LINE);
	buf_printf(&line, "%s%s", c->is_removal ? "remove " : "", name);
	buf_put(&line, c->lines.data, c->lines.len);
	buf_put_u8(&line, '\n');
	buf_fini(&c->lines);
	c->lines = line;
}

static bool make_token(char ret[2 * TOKEN_BYTES + 1], struct refusal *r)
{
	uint8_t random[TOKEN_BYTES];

	if (getrandom(random, sizeof(random), 0) != sizeof(random))
		return refuse_http(r, 500, "cannot get random bytes for a token");
	hex_put(random, sizeof(random), ret);
	return true;
}

bool call_user_put(struct request *q, struct answer *a)
{
	char name[ACCESS_USER_NAME_MAX + 1] = "", token[2 * TOKEN_BYTES + 1];
	struct table_change c;
	struct scan_value field;
	bool has_token = false;

	if (!make_token(token, &q->refusal))
		return false;
	table_begin(&c, q, false);
	scan_open(&c.scan, '{');
	while (c.lines.len <= ATOMIC_WRITE_MAX && scan_member(&c.scan, &field)) {
		if (scan_is(&field, "name")) {
			table_take_string(&c, "name", ACCESS_USER_NAME_MAX, name);
		} else if (scan_is(&field, "uid")) {
			take_id(&c, "uid", " uid=");
		} else if (scan_is(&field, "gid")) {
			take_id(&c, "gid", " gid=");
		} else if (scan_is(&field, "groups")) {
			take_groups(&c);
		} else if (scan_is(&field, "password")) {
			take_password(&c);
		} else if (scan_is(&field, "generate_token") && !has_token) {
			take_token(&c, token);
			has_token = true;
		} else {
			table_fail(&c,
				   "unknown or repeated field; expected name, uid, gid, groups, "
				   "password or generate_token");
		}
	}
	finish_line(&c, q, name);
	if (!table_commit(&c, q, "cluster/users", NULL))
		return false;
	a->status = has_token ? 200 : 204;
	if (has_token)
		buf_printf(&a->body, "{\"token\":\"%s\"}\n", token);
	return true;
}

bool call_user_delete(struct request *q, struct answer *a)
{
	char name[ACCESS_USER_NAME_MAX + 1] = "";
	struct table_change c;
	struct scan_value field;

	table_begin(&c, q, true);
	scan_open(&c.scan, '{');
	while (c.lines.len <= ATOMIC_WRITE_MAX && scan_member(&c.scan, &field)) {
		if (scan_is(&field, "name"))
			table_take_string(&c, "name", ACCESS_USER_NAME_MAX, name);
		else if (scan_is(&field, "credentials"))
			take_credentials(&c);
		else
			table_fail(&c, "unknown field; expected name or credentials");
	}
	finish_line(&c, q, name);
	a->status = 204;
	return table_commit(&c, q, "cluster/users", NULL);
}
