#include "lib/schema/json/uri.h"

#include "lib/base/hex.h"
#include "lib/base/word.h"

/* The components are borrowed. The text of an absent one is NULL. */
struct uri {
	struct word scheme, authority, path, query;
};

size_t uri_fragment(const char *ref, size_t len)
{
	const char *hash = len ? memchr(ref, '#', len) : NULL;

	return hash ? (size_t)(hash - ref) : len;
}

static size_t span(const char *text, size_t len, const char *ends)
{
	size_t i = 0;

	while (i < len && !strchr(ends, text[i]))
		i++;
	return i;
}

static void parse(const char *text, size_t len, struct uri *ret)
{
	size_t n = span(text, len, ":/?");

	*ret = (struct uri){ 0 };
	if (n && n < len && text[n] == ':') {
		ret->scheme = (struct word){ text, n };
		text += n + 1;
		len -= n + 1;
	}
	if (len >= 2 && !memcmp(text, "//", 2)) {
		n = span(text + 2, len - 2, "/?");
		ret->authority = (struct word){ text + 2, n };
		text += n + 2;
		len -= n + 2;
	}
	n = span(text, len, "?");
	ret->path = (struct word){ text, n };
	if (n < len)
		ret->query = (struct word){ text + n + 1, len - n - 1 };
}

/* Removes the last path segment and its leading slash, but nothing before `start`. */
static void drop_last(struct buf *out, size_t start)
{
	while (out->len > start && out->data[out->len - 1] != '/')
		out->len--;
	out->len -= out->len > start;
}

/* Appends a path with its "." and ".." segments resolved. */
static void put_path(const char *path, size_t len, struct buf *out)
{
	size_t start = out->len;

	while (len) {
		size_t slash = *path == '/', n = slash + span(path + slash, len - slash, "/");
		const char *name = path + slash;
		size_t name_len = n - slash;
		bool is_last = n == len;

		if (name_len == 2 && !memcmp(name, "..", 2)) {
			drop_last(out, start);
			buf_put(out, "/", is_last);
		} else if (name_len == 1 && *name == '.') {
			buf_put(out, "/", is_last);
		} else {
			buf_put(out, path, n);
		}
		path += n;
		len -= n;
	}
}

/* Appends the base path with its last segment replaced by the path of ref. */
static void put_merged(const struct uri *base, const struct uri *ref, struct buf *out)
{
	struct buf merged = { 0 };
	size_t len = base->path.len;

	while (len && base->path.text[len - 1] != '/')
		len--;
	if (base->authority.text && !base->path.len)
		buf_put_str(&merged, "/");
	buf_put(&merged, base->path.text, len);
	buf_put(&merged, ref->path.text, ref->path.len);
	put_path((const char *)merged.data, merged.len, out);
	if (merged.err)
		out->err = merged.err;
	buf_fini(&merged);
}

void uri_resolve(const char *base_text, size_t base_len, const char *ref_text, size_t ref_len,
		 struct buf *out)
{
	struct uri base, ref;
	const struct uri *from;

	parse(base_text, uri_fragment(base_text, base_len), &base);
	parse(ref_text, uri_fragment(ref_text, ref_len), &ref);
	if (!ref.scheme.text && !ref.authority.text && !ref.path.len && !ref.query.text) {
		buf_put(out, base_text, uri_fragment(base_text, base_len));
		return;
	}
	from = ref.scheme.text ? &ref : &base;
	if (from->scheme.text) {
		buf_put(out, from->scheme.text, from->scheme.len);
		buf_put_str(out, ":");
	}
	from = ref.scheme.text || ref.authority.text ? &ref : &base;
	if (from->authority.text) {
		buf_put_str(out, "//");
		buf_put(out, from->authority.text, from->authority.len);
	}
	if (from == &base && ref.path.len && *ref.path.text != '/')
		put_merged(&base, &ref, out);
	else if (from == &base && !ref.path.len)
		buf_put(out, base.path.text, base.path.len);
	else
		put_path(ref.path.text, ref.path.len, out);
	if (ref.query.text) {
		buf_put_str(out, "?");
		buf_put(out, ref.query.text, ref.query.len);
	}
}

void uri_decode(const char *text, size_t len, struct buf *out)
{
	for (size_t i = 0; i < len; i++) {
		int byte = text[i] == '%' && i + 2 < len ? hex_get(text + i + 1, 2) : -1;

		buf_put_u8(out, (uint8_t)(byte >= 0 ? byte : text[i]));
		i += byte >= 0 ? 2 : 0;
	}
}
