#include "lib/base/id_scope.h"

#include "lib/base/identity.h"
#include "lib/base/word_parse.h"

#include <errno.h>

static bool take_id(struct word *w, uint32_t *ret)
{
	uint64_t id = 0;
	size_t len = 0;

	while (len < w->len && w->text[len] >= '0' && w->text[len] <= '9' && id <= ID_MAX)
		id = id * 10 + (uint64_t)(w->text[len++] - '0');
	if (!len || id > ID_MAX)
		return false;
	*w = (struct word){ w->text + len, w->len - len };
	*ret = (uint32_t)id;
	return true;
}

static int take_list(struct word *w, struct id_list *list)
{
	do {
		struct id_range r;

		if (!take_id(w, &r.first))
			return -EINVAL;
		r.last = r.first;
		if (word_take_prefix(w, "-") && (!take_id(w, &r.last) || r.last < r.first))
			return -EINVAL;
		if (list->cnt == ID_RANGES_MAX)
			return -E2BIG;
		list->v[list->cnt++] = r;
	} while (word_take_prefix(w, ","));
	return 0;
}

int id_list_parse(struct word text, struct id_list *ret)
{
	struct id_list list = { 0 };
	int err = take_list(&text, &list);

	if (err || text.len)
		return err ? err : -EINVAL;
	*ret = list;
	return 0;
}

bool id_list_has(const struct id_list *list, uint32_t id)
{
	for (uint32_t i = 0; i < list->cnt; i++)
		if (id >= list->v[i].first && id <= list->v[i].last)
			return true;
	return false;
}

static void print_list(const struct id_list *list, struct buf *out)
{
	for (uint32_t i = 0; i < list->cnt; i++) {
		buf_printf(out, "%s%u", i ? "," : "", list->v[i].first);
		if (list->v[i].last != list->v[i].first)
			buf_printf(out, "-%u", list->v[i].last);
	}
}

void id_scope_print(const struct id_scope *scope, struct buf *out)
{
	buf_put_str(out, "uids=");
	print_list(&scope->uids, out);
	buf_put_str(out, " gids=");
	print_list(&scope->gids, out);
}

int id_scope_parse(struct word text, struct id_scope *ret)
{
	struct id_scope scope = { 0 };
	int err = word_take_prefix(&text, "uids=") ? take_list(&text, &scope.uids) : -EINVAL;

	if (!err)
		err = word_take_prefix(&text, " gids=") ? id_list_parse(text, &scope.gids)
							: -EINVAL;
	if (!err)
		*ret = scope;
	return err;
}

bool id_scope_admits(const struct id_scope *scope, uint32_t uid, uint32_t gid)
{
	return !scope || (id_list_has(&scope->uids, uid) && id_list_has(&scope->gids, gid));
}

bool id_scope_has_group(const struct id_scope *scope, uint32_t gid)
{
	return gid == IDENTITY_GROUPS_UNKNOWN || gid == IDENTITY_LOGIN ||
	       id_list_has(&scope->gids, gid);
}
