#include "lib/base/line_start.h"

#include "lib/base/word_parse.h"

#include <ctype.h>

/* ---- Completions ---- */

static bool is_alike(unsigned char a, unsigned char b)
{
	return isalnum(a) ? tolower(a) == tolower(b) : !isalnum(b);
}

/* `line` has the start in its first `len` bytes. */
static bool can_end(const struct line_grammar *g, struct buf *line, size_t len, struct word rest)
{
	char message[SENTENCE_MAX];

	if (g->has_numbers && len > 1 && !memcmp(line->data + len - 2, "=0", 2) && rest.len &&
	    isdigit((unsigned char)*rest.text))
		return false;
	for (struct word endings = word_of(g->endings); endings.len;) {
		const struct word ending = word_take_item(&endings, '|');

		line->len = len;
		buf_put(line, rest.text, rest.len);
		buf_put(line, ending.text, ending.len);
		if (buf_err(line) ||
		    g->parse(g->ctx, (struct word){ (char *)line->data, line->len }, message) !=
			    -EINVAL)
			return true;
	}
	return false;
}

static bool can_complete(const struct line_grammar *g, struct buf *line)
{
	const size_t len = line->len;
	const uint8_t last = line->data[len - 1];

	for (struct word words = { (char *)g->words.data, g->words.len }; words.len;) {
		const struct word w = word_take_item(&words, '|');

		for (size_t pos = 0; pos <= w.len; pos++)
			if ((!pos || is_alike(last, (uint8_t)w.text[pos - 1])) &&
			    can_end(g, line, len, (struct word){ w.text + pos, w.len - pos }))
				return true;
	}
	return can_end(g, line, len, word_of(""));
}

int line_start_check(struct line_grammar *g, struct word start, char ret_message[SENTENCE_MAX])
{
	struct buf line = { 0 };
	int r = 0;

	/* No word completes a character or an escape. */
	while (start.len && (start.text[start.len - 1] & 0x80 || start.text[start.len - 1] == '\\'))
		start.len--;
	if (start.len && g->parse(g->ctx, start, ret_message) == -EINVAL) {
		buf_put(&line, start.text, start.len);
		r = buf_err(&g->words) ?: buf_err(&line);
		if (!r)
			r = can_complete(g, &line) ? buf_err(&line) : -EINVAL;
	}
	buf_fini(&line);
	buf_fini(&g->words);
	return r;
}

/* ---- Usages ---- */

/* is_open means that more bytes can follow. */
static bool fits_choice(struct word w, bool is_open, struct word choice)
{
	struct word value = choice;
	size_t len = 0;

	while (len < choice.len && !isupper((unsigned char)choice.text[len]))
		len++;
	if (memcmp(w.text, choice.text, MIN(w.len, len)) != 0)
		return false;
	if (w.len <= len)
		return is_open || w.len == len;
	value = word_take_item(&value, ',');
	if (word_is(value, "PARTITION") || word_is(value, "OFFSET") || word_is(value, "ID"))
		return !word_trim(w, value.len < choice.len ? "0123456789," : "0123456789").len;
	return len < choice.len;
}

static bool fits_word(struct word w, bool is_open, struct word choices)
{
	while (choices.len)
		if (fits_choice(w, is_open, word_trim(word_take_item(&choices, '|'), "[].")))
			return true;
	return false;
}

bool line_start_fits(struct word start, const char *usage)
{
	struct word rest = word_of(usage), choices = word_of("");

	if (start.len <= strlen(WORD_BOM) && !memcmp(start.text, WORD_BOM, start.len))
		return true;
	start = word_skip_bom(start);
	for (size_t pos = 0, end; pos < start.len; pos = end + 1) {
		for (end = pos; end < start.len && !isspace((unsigned char)start.text[end]);)
			end++;
		if (end == pos)
			continue;
		if (!memmem(choices.text, choices.len, "...", 3))
			choices = word_take_item(&rest, ' ');
		if (!fits_word((struct word){ start.text + pos, end - pos }, end == start.len,
			       choices))
			return false;
	}
	return true;
}
