#include "lib/schema/sources.h"

#include "lib/base/word_parse.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

int sources_add(struct sources *s, const char *name, const char *text, size_t len)
{
	const struct word w = word_skip_bom((struct word){ text, len });
	struct source *v = realloc(s->v, (s->cnt + 1) * sizeof(*v));

	if (!v)
		return -ENOMEM;
	s->v = v;
	v += s->cnt++;
	*v = (struct source){ .name = strdup(name), .text = calloc(1, w.len + 1), .len = w.len };
	if (!v->name || !v->text)
		return -ENOMEM;
	if (w.len)
		memcpy(v->text, w.text, w.len);
	return 0;
}

void text_position(const char *text, size_t pos, char ret[TEXT_POSITION_LEN])
{
	unsigned line = 1, column = 1;

	for (size_t i = 0; i < pos; i++) {
		line += text[i] == '\n';
		column = text[i] == '\n' ? 1 : column + ((text[i] & 0xc0) != 0x80);
	}
	snprintf(ret, TEXT_POSITION_LEN, "line %u, column %u", line, column);
}

static int parse(struct source *one, bool is_reference, char ret_sentence[SENTENCE_MAX])
{
	char why[SENTENCE_MAX], where[TEXT_POSITION_LEN];
	int r = json_tree_parse(&one->tree, one->text, one->len, why);

	if (!r || r == -ENOMEM)
		return r;
	text_position(one->text, MIN(one->tree.error_pos, one->len), where);
	if (is_reference)
		return sentence_refuse(ret_sentence, "reference \"%.64s\": %.180s, at %s",
				       one->name, why, where);
	sentence_refuse(ret_sentence, "%.230s, at %s", why, where);
	return r;
}

int sources_parse(struct sources *s, char ret_sentence[SENTENCE_MAX])
{
	struct json_tree *all = &s->joined;

	PRE(s->cnt && !all->cnt);
	for (uint32_t i = 0; i < s->cnt; i++) {
		struct source *one = &s->v[i];
		int r = parse(one, i > 0, ret_sentence);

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
