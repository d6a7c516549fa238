#include "bucket/core/s3_text.h"

#include "bucket/core/message.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#define LOWER_AND_DIGITS "abcdefghijklmnopqrstuvwxyz0123456789"
#define UNRESERVED LOWER_AND_DIGITS "ABCDEFGHIJKLMNOPQRSTUVWXYZ-._~"
#define ENTITY_MAX 12

void s3_address_init(struct s3_address *a, const struct bucket_settings *s)
{
	char endpoint[BUCKET_TEXT_MAX + 1];
	const char *host;
	bool is_path;

	PRE(*s->region);
	bucket_url_split(s->url, a->name, a->prefix);
	/* Amazon's wildcard certificate covers only a name that is a single DNS label. */
	is_path = *s->endpoint || a->name[strspn(a->name, LOWER_AND_DIGITS "-")];
	if (*s->path_style)
		is_path = !strcmp(s->path_style, "true");
	if (*s->endpoint)
		snprintf(endpoint, sizeof(endpoint), "%s", s->endpoint);
	else
		snprintf(endpoint, sizeof(endpoint), "https://s3.%.64s.amazonaws.com%s", s->region,
			 strncmp(s->region, "cn-", 3) ? "" : ".cn");
	host = strstr(endpoint, "://") + 3;
	snprintf(a->origin, sizeof(a->origin), "%.*s%s%s%.*s", (int)(host - endpoint), endpoint,
		 is_path ? "" : a->name, is_path ? "" : ".", (int)strcspn(host, "/"), host);
	snprintf(a->root, sizeof(a->root), "%s%s", is_path ? "/" : "", is_path ? a->name : "");
}

void s3_encode(struct buf *out, const char *text, bool is_path)
{
	for (; *text; text++) {
		if (strchr(UNRESERVED, *text) || (is_path && *text == '/'))
			buf_put(out, text, 1);
		else
			buf_printf(out, "%%%02X", (unsigned char)*text);
	}
}

/* Decodes the entity at text[*pos], and moves *pos to its last byte. Servers escape only ASCII. Any
 * other entity becomes a control character, which no valid key contains. */
static char decode_entity(const char *text, size_t len, size_t *pos)
{
	static const char *const names[] = { "&amp", "&lt", "&gt", "&quot", "&apos" };
	const char *end = memchr(text + *pos, ';', MIN(len - *pos, ENTITY_MAX));
	char name[ENTITY_MAX] = "";
	unsigned long code;

	if (!end)
		return 1;
	memcpy(name, text + *pos, (size_t)(end - text) - *pos);
	*pos = (size_t)(end - text);
	for (size_t i = 0; i < ARRAY_CNT(names); i++)
		if (!strcmp(name, names[i]))
			return "&<>\"'"[i];
	code = name[2] == 'x' ? strtoul(name + 3, NULL, 16) : strtoul(name + 2, NULL, 10);
	return (char)(name[1] == '#' && code && code < 0x80 ? code : 1);
}

static const char *find(const struct cursor *xml, const char *text)
{
	return cur_left(xml) ? memmem(xml->data + xml->pos, cur_left(xml), text, strlen(text))
			     : NULL;
}

int s3_xml_next(struct cursor *xml, const char *name, char *ret, size_t ret_len)
{
	const char *text, *end;
	size_t len = 0;
	char tag[40];

	*ret = 0;
	snprintf(tag, sizeof(tag), "<%s>", name);
	text = find(xml, tag);
	if (!text)
		return -ENOENT;
	text += strlen(tag);
	xml->pos = (size_t)(text - (const char *)xml->data);
	end = find(xml, "<");
	if (!end)
		return -ENOENT;
	for (size_t pos = 0; text + pos < end; pos++) {
		char c = text[pos];

		if (len + 1 == ret_len) {
			*ret = 0;
			return -ERANGE;
		}
		if (c == '&')
			c = decode_entity(text, (size_t)(end - text), &pos);
		ret[len++] = (char)(c ? c : 1);
	}
	ret[len] = 0;
	return 0;
}

int s3_xml_find(const struct buf *xml, const char *name, char *ret, size_t ret_len)
{
	struct cursor c;

	cur_init(&c, xml->data, xml->len);
	return s3_xml_next(&c, name, ret, ret_len);
}

int s3_page_decode(const struct buf *xml, const char *prefix, const char *wanted, struct buf *keys,
		   struct s3_page *ret)
{
	char text[BUCKET_PREFIX_MAX + BUCKET_KEY_MAX + 1], truncated[8];
	const char *key = text + strlen(prefix);
	struct cursor c;
	int r;

	cur_init(&c, xml->data, xml->len);
	if (!find(&c, "<ListBucketResult"))
		return -EPROTO;
	if (!find(&c, "</ListBucketResult>") ||
	    s3_xml_find(xml, "IsTruncated", truncated, sizeof(truncated)))
		return -EBADMSG;
	while ((r = s3_xml_next(&c, "Key", text, sizeof(text))) != -ENOENT)
		if (!r && !strncmp(text, prefix, strlen(prefix)) &&
		    !strncmp(key, wanted, strlen(wanted)) && bucket_key_is_valid(key, false))
			buf_put(keys, key, strlen(key) + 1);
	if (buf_err(keys))
		return -ENOMEM;
	ret->has_more = !strcmp(truncated, "true");
	s3_xml_find(xml, "NextContinuationToken", ret->token, sizeof(ret->token));
	return 0;
}
