#include "raft/metadata/access/user_change.h"

#include "lib/base/utf8.h"
#include "lib/base/word_parse.h"

#include <errno.h>

static_assert(ACCESS_DECOY_KEY_LEN == ACCESS_TOKEN_HASH_LEN, "they share a field");

const char *access_user_name_fault(struct word name)
{
	bool is_number = true;

	if (!name.len || name.len > ACCESS_USER_NAME_MAX)
		return "a user name must have 1 to 255 bytes";
	if (word_starts_with(name, WORD_BOM))
		return "a user name cannot start with a byte-order mark";
	if (!utf8_is_valid(name.text, name.len))
		return "a user name must be valid UTF-8";
	for (size_t i = 0; i < name.len; i++) {
		unsigned char c = (unsigned char)name.text[i];

		if (c <= ' ' || c == 0x7f || strchr("=:\"\\", c))
			return "a user name cannot contain whitespace, control characters, '=', "
			       "':', "
			       "'\"' or '\\'";
		is_number = is_number && c >= '0' && c <= '9';
	}
	if (is_number)
		return "a user name cannot consist only of digits";
	if (word_is(name, "*") || word_is(name, "remove") || *name.text == '#')
		return "a user name cannot be '*' or 'remove', or start with '#'";
	return NULL;
}

bool access_token_label_is_valid(struct word label)
{
	for (size_t i = 0; i < label.len; i++) {
		char c = label.text[i];

		if (!(c >= 'a' && c <= 'z') && !(c >= 'A' && c <= 'Z') && !(c >= '0' && c <= '9') &&
		    c != '.' && c != '_' && c != '-')
			return false;
	}
	return label.len <= ACCESS_TOKEN_LABEL_MAX;
}

static bool has_name(enum user_change_type type)
{
	return type != USER_PROTECT && type != USER_DECOY_KEY && type != USER_STATE;
}

/* ---- Encoding ---- */

static void put_fields(const struct user_change *c, struct buf *out)
{
	buf_put_u8(out, (uint8_t)c->fields);
	if (c->fields & USER_HAS_UID)
		buf_put_le32(out, c->uid);
	if (c->fields & USER_HAS_GID)
		buf_put_le32(out, c->gid);
	if (c->fields & USER_HAS_GROUPS) {
		buf_put_u8(out, (uint8_t)c->group_cnt);
		for (uint32_t i = 0; i < c->group_cnt; i++)
			buf_put_le32(out, c->groups[i]);
	}
	if (c->fields & USER_HAS_ACCOUNT) {
		buf_put_le32(out, c->account_uid);
		buf_put_le32(out, c->account_gid);
	}
	if (c->fields & USER_HAS_SERIAL)
		buf_put_le64(out, c->serial);
}

void user_change_encode(const struct user_change *c, struct buf *out)
{
	buf_put_u8(out, (uint8_t)c->type);
	if (has_name(c->type))
		buf_put_word8(out, word_of(c->name));
	switch (c->type) {
	case USER_PUT:
		put_fields(c, out);
		break;
	case USER_ADOPT:
		buf_put_le32(out, c->uid);
		buf_put_le32(out, c->gid);
		break;
	case USER_REMOVE:
		break;
	case USER_SET_SCRAM:
	case USER_SET_NEXT:
		buf_put_u8(out, (uint8_t)c->mechanism);
		buf_put_le32(out, c->scram.iterations);
		buf_put_word8(out, (struct word){ (const char *)c->scram.salt, c->scram.salt_len });
		buf_put(out, c->scram.stored_key, scram_key_len(c->mechanism));
		buf_put(out, c->scram.server_key, scram_key_len(c->mechanism));
		break;
	case USER_REMOVE_SCRAM:
		buf_put_u8(out, (uint8_t)c->mechanisms);
		break;
	case USER_SET_TOKEN:
		buf_put_word8(out, c->labels[0]);
		buf_put(out, c->hash, sizeof(c->hash));
		break;
	case USER_REMOVE_TOKEN:
		buf_put_word8(out, c->labels[0]);
		break;
	case USER_RETAIN:
		buf_put_u8(out, (uint8_t)c->mechanisms);
		buf_put_u8(out, (uint8_t)c->label_cnt);
		for (uint32_t i = 0; i < c->label_cnt; i++)
			buf_put_word8(out, c->labels[i]);
		break;
	case USER_PROTECT:
		buf_put_le32(out, c->uid);
		break;
	case USER_DECOY_KEY:
		buf_put(out, c->hash, sizeof(c->hash));
		break;
	case USER_STATE:
		buf_put_le64(out, c->serial);
		buf_put_le32(out, c->uid);
		break;
	}
}

/* ---- Decoding ---- */

static bool require(struct cursor *cur, bool is_valid)
{
	if (!is_valid)
		cur->err = -EBADMSG;
	return !cur->err;
}

static uint32_t get_id(struct cursor *cur)
{
	uint32_t id = cur_get_le32(cur);

	require(cur, id != UINT32_MAX);
	return id;
}

static struct word get_label(struct cursor *cur)
{
	struct word label = cur_get_word(cur, cur_get_u8(cur));

	require(cur, access_token_label_is_valid(label));
	return label;
}

static void get_fields(struct cursor *cur, struct user_change *c)
{
	c->fields = cur_get_u8(cur);
	require(cur, c->fields < 2 * USER_HAS_SERIAL);
	if (c->fields & USER_HAS_UID)
		c->uid = get_id(cur);
	if (c->fields & USER_HAS_GID)
		c->gid = get_id(cur);
	c->group_cnt = c->fields & USER_HAS_GROUPS ? cur_get_u8(cur) : 0;
	require(cur, c->group_cnt <= ACCESS_USER_GROUPS_MAX);
	for (uint32_t i = 0; i < c->group_cnt && !cur->err; i++) {
		c->groups[i] = get_id(cur);
		require(cur, !i || c->groups[i] > c->groups[i - 1]);
	}
	if (c->fields & USER_HAS_ACCOUNT) {
		c->account_uid = get_id(cur);
		c->account_gid = get_id(cur);
	}
	if (c->fields & USER_HAS_SERIAL)
		c->serial = cur_get_le64(cur);
}

static void get_scram(struct cursor *cur, struct user_change *c)
{
	unsigned mechanism = cur_get_u8(cur);
	struct access_scram *s = &c->scram;

	if (!require(cur, mechanism < SCRAM_MECHANISM_CNT))
		return;
	c->mechanism = mechanism;
	s->iterations = cur_get_le32(cur);
	s->salt_len = cur_get_u8(cur);
	cur_copy(cur, s->salt_len, s->salt);
	cur_copy(cur, scram_key_len(c->mechanism), s->stored_key);
	cur_copy(cur, scram_key_len(c->mechanism), s->server_key);
	require(cur, s->salt_len && s->iterations >= SCRAM_ITERATIONS_MIN &&
			     s->iterations <= SCRAM_ITERATIONS_MAX);
}

static void get_body(struct cursor *cur, struct user_change *c)
{
	switch (c->type) {
	case USER_PUT:
		get_fields(cur, c);
		break;
	case USER_ADOPT:
		c->uid = get_id(cur);
		c->gid = get_id(cur);
		break;
	case USER_REMOVE:
		break;
	case USER_SET_SCRAM:
	case USER_SET_NEXT:
		get_scram(cur, c);
		break;
	case USER_REMOVE_SCRAM:
		c->mechanisms = cur_get_u8(cur);
		require(cur, c->mechanisms);
		break;
	case USER_SET_TOKEN:
		c->labels[0] = get_label(cur);
		cur_copy(cur, sizeof(c->hash), c->hash);
		break;
	case USER_REMOVE_TOKEN:
		c->labels[0] = get_label(cur);
		break;
	case USER_RETAIN:
		c->mechanisms = cur_get_u8(cur);
		c->label_cnt = cur_get_u8(cur);
		require(cur, c->label_cnt <= ACCESS_USER_TOKENS_MAX);
		for (uint32_t i = 0; i < c->label_cnt && !cur->err; i++)
			c->labels[i] = get_label(cur);
		break;
	case USER_PROTECT:
		c->uid = get_id(cur);
		break;
	case USER_DECOY_KEY:
		cur_copy(cur, sizeof(c->hash), c->hash);
		break;
	case USER_STATE:
		c->serial = cur_get_le64(cur);
		c->uid = get_id(cur);
		break;
	}
	require(cur, c->mechanisms <= (SCRAM_ALL_MECHANISMS | SCRAM_NEXT));
}

bool user_change_next(struct cursor *cur, struct user_change *ret)
{
	unsigned type;

	if (!cur_left(cur))
		return false;
	type = cur_get_u8(cur);
	if (!require(cur, type >= USER_PUT && type <= USER_SET_NEXT))
		return false;
	*ret = (struct user_change){ .type = type };
	if (has_name(ret->type)) {
		struct word name = cur_get_word(cur, cur_get_u8(cur));

		if (!require(cur, !access_user_name_fault(name)))
			return false;
		memcpy(ret->name, name.text, name.len);
	}
	get_body(cur, ret);
	return !cur->err;
}

/* ---- Describing ---- */

static void describe_fields(const struct user_change *c, struct buf *out)
{
	if (c->fields & USER_HAS_UID)
		buf_printf(out, " uid=%u", c->uid);
	if (c->fields & USER_HAS_GID)
		buf_printf(out, " gid=%u", c->gid);
	if (c->fields & USER_HAS_GROUPS)
		buf_put_str(out, " groups=");
	for (uint32_t i = 0; i < c->group_cnt; i++)
		buf_printf(out, "%s%u", i ? "," : "", c->groups[i]);
	if (c->fields & USER_HAS_ACCOUNT)
		buf_printf(out, " account=%u:%u", c->account_uid, c->account_gid);
}

static void describe_credentials(struct buf *out, const char *key, unsigned mechanisms,
				 const struct word *labels, uint32_t label_cnt)
{
	const char *separator = "";

	buf_printf(out, " %s=", key);
	for (enum scram_mechanism m = 0; m < SCRAM_MECHANISM_CNT; m++) {
		if (mechanisms & 1U << m) {
			buf_printf(out, "%s%s", separator, scram_name(m));
			separator = ",";
		}
	}
	if (mechanisms & SCRAM_NEXT) {
		buf_printf(out, "%spassword.next", separator);
		separator = ",";
	}
	for (const struct word *l = labels; l < labels + label_cnt; l++) {
		buf_printf(out, "%stoken%s%.*s", separator, l->len ? "." : "", (int)l->len,
			   l->text);
		separator = ",";
	}
}

void user_change_describe(const struct user_change *c, struct buf *out)
{
	if (!has_name(c->type))
		return;
	buf_printf(out, "%s%s", c->type == USER_REMOVE ? "remove " : "", c->name);
	if (c->type == USER_PUT)
		describe_fields(c, out);
	else if (c->type == USER_ADOPT)
		buf_printf(out, " account=%u:%u", c->uid, c->gid);
	else if (c->type == USER_SET_SCRAM)
		describe_credentials(out, "set", 1U << c->mechanism, c->labels, 0);
	else if (c->type == USER_SET_NEXT)
		buf_printf(out, " next=%s", scram_name(c->mechanism));
	else if (c->type == USER_SET_TOKEN)
		describe_credentials(out, "set", 0, c->labels, 1);
	else if (c->type == USER_REMOVE_SCRAM || c->type == USER_REMOVE_TOKEN)
		describe_credentials(out, "removed", c->mechanisms, c->labels, !c->mechanisms);
	else if (c->type == USER_RETAIN)
		describe_credentials(out, "credentials", c->mechanisms, c->labels, c->label_cnt);
	buf_put_u8(out, '\n');
}
