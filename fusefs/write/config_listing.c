#include "fusefs/write/config_listing.h"

#include "fusefs/links/link_names.h"
#include "lib/base/word_parse.h"
#include "shared/backend/backend_lines.h"
#include "shared/backend/backend_links.h"

/* More than a link has, together with the settings of its topics. */
#define SETTING_CNT_MAX 128U

struct entry {
	struct word name, value;
	bool is_named, is_unchanged; /* by the last line about it */
};

/* The current listing. The own settings come first, and a link lists the others as comments. */
struct listing {
	struct buf text;
	struct entry v[SETTING_CNT_MAX];
	unsigned cnt, own_cnt;
};

/* Removes the first line. *ret_line has no line ending. */
static struct entry take_entry(struct word *text, struct word *ret_line)
{
	struct word rest = { text->text, 0 }, name;
	size_t len;

	while (rest.len < text->len && rest.text[rest.len] != '\n' && rest.text[rest.len] != '\r')
		rest.len++;
	len = MIN(rest.len + 1, text->len);
	*text = (struct word){ text->text + len, text->len - len };
	*ret_line = rest;
	name = word_skip_bom(word_take_item(&rest, '='));
	return (struct entry){ .name = word_trim(name, WORD_SPACES),
			       .value = word_trim(rest, WORD_SPACES) };
}

static struct entry *find(struct listing *l, struct word name)
{
	for (struct entry *e = l->v; e < l->v + l->cnt; e++)
		if (e->name.len == name.len && !word_compare(e->name, name))
			return e;
	return NULL;
}

static int load(struct fs *fs, const struct handle *h, struct listing *l)
{
	const bool is_link = h->kind == NODE_LINK_CONFIG;
	struct word text, line;
	struct be_why why;

	if (!is_link)
		l->own_cnt = be_config_list(fs->host, h->topic, h->group, &l->text);
	else if (be_link_read(fs->host, link_serial(&h->view), BE_LINK_CONFIG, &l->text, NULL,
			      &why))
		return buf_err(&l->text); /* the write reports a missing link */
	text = (struct word){ (char *)l->text.data, l->text.len };
	while (text.len && l->cnt < SETTING_CNT_MAX) {
		l->v[l->cnt++] = take_entry(&text, &line);
		l->own_cnt += is_link && *line.text != '#';
	}
	return buf_err(&l->text);
}

static void compare(struct listing *l, struct word text)
{
	for (struct word line; text.len;) {
		const struct entry written = take_entry(&text, &line);
		struct entry *e = find(l, written.name);

		if (!e)
			continue;
		e->is_named = true;
		e->is_unchanged = !word_compare(e->value, written.value);
	}
}

/* A script can name many settings too, but has no reason to repeat the inherited ones. */
static bool is_listing(const struct listing *l)
{
	unsigned named_cnt = 0, repeated_cnt = 0;
	bool names_inherited = true;

	for (unsigned i = 0; i < l->cnt; i++) {
		named_cnt += l->v[i].is_named;
		repeated_cnt += i >= l->own_cnt && l->v[i].is_unchanged;
		names_inherited &= i < l->own_cnt || l->v[i].is_named;
	}
	return 2 * named_cnt > l->cnt &&
	       (names_inherited || 2 * repeated_cnt >= l->cnt - l->own_cnt);
}

static const struct entry *find_omitted(const struct listing *l)
{
	for (unsigned i = 0; i < MIN(l->own_cnt, l->cnt); i++)
		if (!l->v[i].is_named)
			return &l->v[i];
	return NULL;
}

/* Spaces replace the lines, because the reply has the length of the text. */
static void blank_inherited(struct listing *l, struct buf *edited)
{
	const char *start = (char *)edited->data;

	for (struct word text = { start, edited->len }, line; text.len;) {
		const struct entry *e = find(l, take_entry(&text, &line).name);

		if (e && e >= l->v + l->own_cnt && e->is_unchanged && *e->name.text != '#')
			memset(edited->data + (line.text - start), ' ', line.len);
	}
}

/* Returns true if it has failed the write. `edited` stays empty unless it replaces the text. */
static bool edit(struct fs_req *req, struct handle *h, struct word text, struct buf *edited)
{
	const struct word all = req->in.data;
	const char *end = all.len ? memrchr(all.text, '\n', all.len) : NULL;
	const struct entry *omitted = NULL;
	struct listing l = { 0 };
	int r = load(req->fs, h, &l);

	compare(&l, text);
	/* A last line without a newline is held, and arrives here later by itself. */
	if (end)
		compare(&l, (struct word){ end, (size_t)(all.text + all.len - end) });
	if (!r && is_listing(&l)) {
		omitted = find_omitted(&l);
		h->has_listing |= !omitted;
	}
	if (!r && h->has_listing) {
		buf_put(edited, text.text, text.len);
		blank_inherited(&l, edited);
		r = buf_err(edited);
	}
	if (r)
		fs_reply_err(req, r);
	else if (omitted)
		fs_refuse_handle(req, -EINVAL, h,
				 "deleting a line does not reset its setting: keep the line, or "
				 "change it to %.*s= for the default",
				 (int)omitted->name.len, omitted->name.text);
	buf_fini(&l.text);
	return r || omitted;
}

void config_listing_write(struct fs_req *req, struct handle *h, const struct file_ops *ops,
			  const struct file_write *wr)
{
	/* A subject lists only its own settings, so its listing looks like any other write. */
	const bool has_defaults = h->kind == NODE_CONFIG || h->kind == NODE_GROUP_CONFIG ||
				  h->kind == NODE_LINK_CONFIG;
	struct file_write passed = *wr;
	struct buf edited = { 0 };

	if (!has_defaults || h->is_guests ||
	    !edit(req, h, (struct word){ wr->data, wr->len }, &edited)) {
		passed.data = edited.len ? (const char *)edited.data : wr->data;
		ops->write(req->fs, req, h, &passed);
	}
	buf_fini(&edited);
}
