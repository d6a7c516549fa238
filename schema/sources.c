#include "schema/sources.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

int sources_add(struct sources *s, const char *name, const char *text, size_t len)
{
	struct source *v = realloc(s->v, (s->cnt + 1) * sizeof(*v));

	if (!v)
		return -ENOMEM;
	if (len >= 3 && !memcmp(text, "\xef\xbb\xbf", 3)) {
		text += 3;
		len -= 3;
	}
	s->v = v;
	v += s->cnt++;
	*v = (struct source){ .name = strdup(name), .text = calloc(1, len + 1), .len = len };
	if (!v->name || !v->text)
		return -ENOMEM;
	if (len)
		memcpy(v->text, text, len);
	return 0;
}

int sources_parse(struct sources *s, char ret_sentence[SENTENCE_MAX])
{
	struct json_tree *all = &s->joined;
	char why[SENTENCE_MAX];

	PRE(s->cnt && !all->cnt);
	for (uint32_t i = 0; i < s->cnt; i++) {
		struct source *one = &s->v[i];
		int r = json_tree_parse(&one->tree, one->text, one->len, i ? why : ret_sentence);

		if (r && i && r != -ENOMEM)
			return sentence_refuse(ret_sentence, "reference \"%.64s\": %.230s",
					       one->name, why);
		if (r)
			return r;
		one->root = all->cnt;
		all->cnt += one->tree.cnt;
		all->len += one->len;
	}
	all->nodes = s->cnt == 1 ? s->v->tree.nodes : calloc(all->cnt, sizeof(*all->nodes));
	if (!all->nodes)
		return -ENOMEM;
	for (const struct source *one = s->v; s->cnt > 1 && one < s->v + s->cnt; one++) {
		for (uint32_t i = 0; i < one->tree.cnt; i++) {
			all->nodes[one->root + i] = one->tree.nodes[i];
			all->nodes[one->root + i].next += one->root;
		}
	}
	return 0;
}

void sources_fini(struct sources *s)
{
	if (s->cnt > 1)
		free(s->joined.nodes);
	for (uint32_t i = 0; i < s->cnt; i++) {
		json_tree_fini(&s->v[i].tree);
		free(s->v[i].name);
		free(s->v[i].text);
	}
	free(s->v);
	*s = (struct sources){ 0 };
}

int sources_reject(const struct sources *s, uint32_t at, const char *what,
		   char ret_sentence[SENTENCE_MAX])
{
	const struct source *one = &s->v[s->cnt - 1];
	char path[JSON_PATH_LEN];

	while (one->root > at)
		one--;
	json_tree_path(&one->tree, at - one->root, path);
	if (one == s->v)
		return sentence_refuse(ret_sentence, "schema%s: %s", path, what);
	return sentence_refuse(ret_sentence, "reference \"%.64s\"%s: %s", one->name, path, what);
}
