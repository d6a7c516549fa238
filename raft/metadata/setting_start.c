#include "raft/metadata/setting_start.h"

/* These complete numbers, sizes, durations and lists of replicas. */
#define VALUE_WORDS "=|1|000|B|1B|1MiB|1ms|1s|1m|1h|0:1|0.1MiB|0.1s|0.1m|0.1h|"

void setting_start_add(struct line_grammar *g, const struct setting *table, size_t cnt)
{
	if (!g->endings)
		buf_put_str(&g->words, VALUE_WORDS);
	g->endings = "|";
	g->has_numbers = true;
	for (const struct setting *s = table; s < table + cnt; s++) {
		buf_printf(&g->words, "%s=|", s->name);
		for (const char *const *c = s->choices; c && *c; c++)
			buf_printf(&g->words, "%s|", *c);
		for (const char *const *a = s->aliases; a && *a; a++)
			buf_printf(&g->words, "%s|", *a);
	}
}

static int parse(void *rules, struct word line, char ret_message[SENTENCE_MAX])
{
	struct setting_change changes[UINT8_MAX];
	unsigned cnt;

	return setting_changes_parse(rules, line.text, line.len, changes, &cnt, ret_message);
}

int setting_start_check(const struct setting_rules *rules, struct word start,
			char ret_message[SENTENCE_MAX])
{
	struct setting_rules copy = *rules;
	struct line_grammar g = { .parse = parse, .ctx = &copy };

	setting_start_add(&g, rules->table, rules->cnt);
	return line_start_check(&g, start, ret_message);
}
