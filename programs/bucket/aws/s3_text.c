#include "programs/bucket/aws/s3_text.h"

#include "lib/base/word_parse.h"
#include "shared/bucket/message.h"

#include <curl/curl.h>
#include <errno.h>
#include <expat.h>
#include <stdio.h>

#define LOWER_AND_DIGITS "abcdefghijklmnopqrstuvwxyz0123456789"

const char *aws_domain(const char *region)
{
	if (!strncmp(region, "cn-", strlen("cn-")))
		return "amazonaws.com.cn";
	return strncmp(region, "eusc-", strlen("eusc-")) ? "amazonaws.com" : "amazonaws.eu";
}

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
		snprintf(endpoint, sizeof(endpoint), "https://s3.%.64s.%s", s->region,
			 aws_domain(s->region));
	host = strstr(endpoint, "://") + 3;
	snprintf(a->origin, sizeof(a->origin), "%.*s%s%s%.*s", (int)(host - endpoint), endpoint,
		 is_path ? "" : a->name, is_path ? "" : ".", (int)strcspn(host, "/"), host);
	snprintf(a->root, sizeof(a->root), "%s%s", is_path ? "/" : "", is_path ? a->name : "");
}

void s3_encode(struct buf *out, const char *text, bool is_path)
{
	while (*text) {
		size_t len = strcspn(text, is_path ? "/" : "");
		char *escaped = len ? curl_easy_escape(NULL, text, (int)len) : NULL;

		if (len && !escaped)
			out->err = -ENOMEM;
		buf_put_str(out, escaped ?: "/");
		curl_free(escaped);
		text += len ?: 1;
	}
}

/* The search for all elements with one name. */
struct search {
	const char *name;
	bool is_inside;
	unsigned start_cnt;
	struct buf texts; /* of the complete elements, each with a NUL */
	size_t complete_len;
};

static void on_start(void *ctx, const char *name, const char **attributes)
{
	struct search *s = ctx;

	s->is_inside = !strcmp(name, s->name);
	s->start_cnt += s->is_inside;
}

static void on_text(void *ctx, const char *text, int len)
{
	struct search *s = ctx;

	if (s->is_inside)
		buf_put(&s->texts, text, (size_t)len);
}

static void on_end(void *ctx, const char *name)
{
	struct search *s = ctx;

	if (s->is_inside) {
		buf_put_u8(&s->texts, 0);
		s->complete_len = s->texts.len;
	}
	s->is_inside = false;
}

/* Fails with -ENOMEM, or with -EBADMSG after collecting what precedes a syntax error. */
static int search(const struct buf *xml, struct search *s)
{
	XML_Parser parser = XML_ParserCreate(NULL);
	int r = 0;

	if (!parser)
		return -ENOMEM;
	XML_SetUserData(parser, s);
	XML_SetElementHandler(parser, on_start, on_end);
	XML_SetCharacterDataHandler(parser, on_text);
	if (XML_Parse(parser, (const char *)xml->data, (int)xml->len, true) != XML_STATUS_OK)
		r = XML_GetErrorCode(parser) == XML_ERROR_NO_MEMORY ? -ENOMEM : -EBADMSG;
	XML_ParserFree(parser);
	return buf_err(&s->texts) ?: r;
}

int s3_xml_find(const struct buf *xml, const char *name, char *ret, size_t ret_len)
{
	struct search s = { .name = name };
	int r = search(xml, &s) == -ENOMEM ? -ENOMEM : s.complete_len ? 0 : -ENOENT;

	if (!r && strlen((char *)s.texts.data) >= ret_len)
		r = -ERANGE;
	snprintf(ret, ret_len, "%s", r ? "" : (char *)s.texts.data);
	buf_fini(&s.texts);
	return r;
}

/* Appends the key without the prefix, if it is valid and wanted. `text` is overwritten. */
static void put_key(struct buf *keys, char *text, bool is_encoded, const char *prefix,
		    const char *wanted)
{
	struct word key = word_of(text);
	char *decoded = NULL;
	int len = 0;

	if (is_encoded) {
		for (char *plus = text; (plus = strchr(plus, '+'));)
			*plus = ' ';
		decoded = curl_easy_unescape(NULL, text, 0, &len);
		if (!decoded) {
			keys->err = -ENOMEM;
			return;
		}
		key = (struct word){ decoded, (size_t)len };
	}
	if (word_take_prefix(&key, prefix) && word_starts_with(key, wanted) &&
	    strlen(key.text) == key.len && bucket_key_is_valid(key.text, false))
		buf_put(keys, key.text, key.len + 1);
	curl_free(decoded);
}

int s3_page_decode(const struct buf *xml, const char *prefix, const char *wanted, struct buf *keys,
		   struct s3_page *ret)
{
	struct search root = { .name = "ListBucketResult" }, all = { .name = "Key" };
	char truncated[8], encoding[8];
	int r = search(xml, &root);

	buf_fini(&root.texts);
	if (r != -ENOMEM && !root.start_cnt)
		return -EPROTO;
	r = r ?: s3_xml_find(xml, "IsTruncated", truncated, sizeof(truncated));
	if (r)
		return r == -ENOMEM ? r : -EBADMSG;
	ret->has_more = !strcmp(truncated, "true");
	if (s3_xml_find(xml, "NextContinuationToken", ret->token, sizeof(ret->token)) == -ENOMEM ||
	    s3_xml_find(xml, "EncodingType", encoding, sizeof(encoding)) == -ENOMEM)
		return -ENOMEM;
	r = search(xml, &all);
	for (size_t pos = 0; !r && pos < all.complete_len;) {
		char *text = (char *)all.texts.data + pos;

		pos += strlen(text) + 1;
		put_key(keys, text, !strcmp(encoding, "url"), prefix, wanted);
	}
	buf_fini(&all.texts);
	return r ?: buf_err(keys);
}
