#include "lib/base/pattern.h"

#include "lib/base/assert.h"
#include "lib/base/pattern_ecma.h"

#include <errno.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>

struct pattern {
	pcre2_code *code;
	/* The rest is only for the patterns of schemas. */
	pcre2_code *counted; /* calls back before each item; NULL if that is too large */
	struct item *items;  /* indexed by position in the text of `counted` */
	size_t size;
	uint32_t item_cost;  /* the fixed cost of a callback, in quarter steps */
	uint32_t class_cost; /* the most quarter steps that testing one character can take */
	bool has_backrefs, has_properties, has_lookahead;
};

/*
 * What a match needs, one at a time: nobody can be told that there was no memory for it. The engine
 * doubles its stack of places to go back to when it is full, and copies it. Pages that no match has
 * reached take no memory.
 */
#define ARENA_LEN (1024U * 1024U)
/* In KiB: the stack and its copy fit. */
#define STACK_MAX_KIB 256U

static struct {
	_Alignas(max_align_t) uint8_t mem[ARENA_LEN];
	size_t len;
	unsigned cnt; /* pieces in use; their bytes come back with the last of them */
} arena;

static void *arena_get(size_t len, void *ctx)
{
	size_t at = arena.len;

	(void)ctx;
	if (len > ARENA_LEN - at)
		return NULL;
	arena.len = MIN((at + len + sizeof(max_align_t) - 1) / sizeof(max_align_t) *
				sizeof(max_align_t),
			ARENA_LEN);
	arena.cnt++;
	return arena.mem + at;
}

static void arena_put(void *p, void *ctx)
{
	(void)ctx;
	if (p && !--arena.cnt)
		arena.len = 0;
}

static int compile(const char *text, pcre2_code **ret, char *ret_sentence)
{
	pcre2_compile_context *context = pcre2_compile_context_create(NULL);
	PCRE2_UCHAR why[128];
	PCRE2_SIZE at;
	int err;

	if (!context)
		return -ENOMEM;
	pcre2_set_parens_nest_limit(context, PATTERN_DEPTH_MAX);
	*ret = pcre2_compile((PCRE2_SPTR)text, PCRE2_ZERO_TERMINATED,
			     PCRE2_ANCHORED | PCRE2_ENDANCHORED | PCRE2_NO_AUTO_CAPTURE |
				     PCRE2_NEVER_UTF | PCRE2_NEVER_UCP | PCRE2_NEVER_BACKSLASH_C,
			     &err, &at, context);
	pcre2_compile_context_free(context);
	if (*ret)
		return 0;
	if (err == PCRE2_ERROR_HEAP_FAILED)
		return -ENOMEM;
	pcre2_get_error_message(err, why, sizeof(why));
	return sentence_refuse(ret_sentence, "pattern=%.64s: %s (at byte %zu)", text,
			       (const char *)why, at);
}

int pattern_compile(const char *text, struct pattern **ret, char ret_sentence[SENTENCE_MAX])
{
	struct pattern *p;
	int r;

	if (!*text || strlen(text) > GROUP_PATTERN_MAX)
		return sentence_refuse(ret_sentence, "a pattern must be 1 to %u bytes long",
				       GROUP_PATTERN_MAX);
	p = calloc(1, sizeof(*p));
	if (!p)
		return -ENOMEM;
	r = compile(text, &p->code, ret_sentence);
	if (r) {
		free(p);
		return r;
	}
	*ret = p;
	return 0;
}

void pattern_free(struct pattern *p)
{
	if (!p)
		return;
	pcre2_code_free(p->code);
	pcre2_code_free(p->counted);
	free(p->items);
	free(p);
}

bool pattern_is_match(const struct pattern *p, const char *name)
{
	pcre2_general_context *general = pcre2_general_context_create(arena_get, arena_put, NULL);
	pcre2_match_context *context = pcre2_match_context_create(general);
	pcre2_match_data *data = pcre2_match_data_create(1, general);
	int r;

	PRE(general && context && data);
	pcre2_set_match_limit(context, PATTERN_STEPS_MAX);
	pcre2_set_heap_limit(context, STACK_MAX_KIB);
	r = pcre2_match(p->code, (PCRE2_SPTR)name, strlen(name), 0, 0, data, context);
	pcre2_match_data_free(data);
	pcre2_match_context_free(context);
	pcre2_general_context_free(general);
	POST(!arena.cnt);
	/* 0: it has captured more than there was room for. */
	return r >= 0;
}

/* ---- Patterns of schemas ---- */

/*
 * These search long texts, and PCRE2's match limit does not count the characters that it scans. A
 * search therefore counts its own work, and tries up to three methods:
 *
 * 1. The backtracking engine, with a callback before each item that charges the distance scanned.
 *    This is by far the fastest method for common patterns, but can take exponential time and needs
 *    memory for each repetition of a group. It gets a small share of the budget.
 * 2. The DFA engine, which reads the text once and follows all branches together. It compares the
 *    branches with each other, so the cost is known from the size of its workspace. The search is
 *    repeated with a larger workspace until the branches fit.
 * 3. The DFA engine with callbacks, if the pattern has a lookaround, which rescans the text.
 *
 * Only the first method supports backreferences.
 */
#define BRANCH_MIN 8U
#define BRANCH_MAX 1024U
/* Workspace integers for one branch, in two lists. */
#define BRANCH_LEN 6U
#define SEARCH_HEAP_KIB 512U
/* Case-insensitive ranges take up to 1 ms per Unicode plane to compile. They count as size. */
#define CASELESS_PLANES_MAX 200U
#define CASELESS_PLANE_SIZE 4096U
/* The share of the first method, in steps: a fixed amount and an amount per byte. */
#define BACKTRACK_STEPS 20000U
#define BACKTRACK_STEPS_FOR_BYTE 2U
/* The cost of a callback and its item, in quarter steps. */
#define BACKTRACK_ITEM_COST 20U
#define DFA_ITEM_COST 16U
/* The DFA engine's further cost for moving to another character, and for each branch that it
 * already follows there. */
#define DFA_MOVE_COST 22U
#define DFA_BRANCH_COST 3U

/* An item is a character, a class or the bracket of a group, with its quantifier. */
struct item {
	uint32_t reach; /* characters that it can read without a callback to show it */
	bool is_possessive, is_lookaround;
};

static pcre2_code *compile_search(const void *text, size_t len, uint32_t options, int *ret_err,
				  size_t *ret_at)
{
	pcre2_compile_context *context = pcre2_compile_context_create(NULL);
	pcre2_code *code;

	*ret_err = PCRE2_ERROR_HEAP_FAILED;
	if (!context)
		return NULL;
	pcre2_set_parens_nest_limit(context, PATTERN_DEPTH_MAX);
	pcre2_set_compile_extra_options(context,
					PCRE2_EXTRA_ALT_BSUX | PCRE2_EXTRA_ALLOW_SURROGATE_ESCAPES);
	code = pcre2_compile(len ? text : "", len,
			     PCRE2_UTF | PCRE2_ALT_BSUX | PCRE2_ALLOW_EMPTY_CLASS |
				     PCRE2_MATCH_UNSET_BACKREF | PCRE2_DOLLAR_ENDONLY |
				     PCRE2_NEVER_BACKSLASH_C | options,
			     ret_err, ret_at, context);
	pcre2_compile_context_free(context);
	return code;
}

static uint32_t info(const pcre2_code *code, uint32_t what)
{
	uint32_t v = 0;

	pcre2_pattern_info(code, what, &v);
	return v;
}

static size_t size_of(const pcre2_code *code)
{
	size_t size = 0;

	pcre2_pattern_info(code, PCRE2_INFO_SIZE, &size);
	return size;
}

/* Returns the least count of the item's quantifier: 30 for "a{30,40}". */
static uint32_t least_count(const char *item, size_t len)
{
	const char *brace = memrchr(item, '{', len);

	return brace ? (uint32_t)MIN(strtoul(brace + 1, NULL, 10), (unsigned long)UINT16_MAX) : 0;
}

/* A class keeps its members beyond U+00FF and its properties in a list. Returns their number. */
static uint32_t list_len(const char *item, size_t len, bool *has_properties)
{
	uint32_t cnt = 0;

	for (size_t i = 0; i < len; i++) {
		bool is_escape = item[i] == '\\' && item[i + 1];

		*has_properties |= is_escape && strchr("pPX", item[i + 1]);
		cnt += (uint8_t)item[i] >= 0xc4 || (is_escape && strchr("uopPNhHvV", item[i + 1]));
		cnt += is_escape && item[i + 1] == 'X' ? 32 : 0;
	}
	return cnt;
}

struct survey {
	struct pattern *p;
	const char *text; /* ends with a NUL */
	uint32_t done;	  /* repeated groups list their items again */
};

static int survey_item(pcre2_callout_enumerate_block *b, void *ctx)
{
	struct survey *s = ctx;
	const char *text = s->text + b->pattern_position;
	size_t len = b->next_item_length;
	struct item *item = &s->p->items[b->pattern_position];
	uint32_t cost;

	if (!len || *text == ')' || b->pattern_position < s->done)
		return 0;
	s->done = (uint32_t)b->pattern_position + 1;
	item->reach = least_count(text, len);
	/* A backreference can compare much of the text and then fail. */
	if (s->p->has_backrefs &&
	    (*text == '\\' ? strchr("123456789gk", text[1]) != NULL : !strncmp(text, "(?P=", 4)))
		item->reach = UINT32_MAX;
	item->is_possessive = len > 2 && text[len - 1] == '+' && strchr("*+}", text[len - 2]);
	item->is_lookaround = *text == '(' && len > 1 && text[len - 1] != ':';
	s->p->has_lookahead |= !strncmp(text, "(?=", 3) || !strncmp(text, "(?!", 3);
	cost = 2 + list_len(text, len, &s->p->has_properties);
	s->p->class_cost = MAX(s->p->class_cost, cost);
	return 0;
}

/*
 * Patterns for base64 start like ^(?:[A-Z]{4})*, and the backtracking engine would need memory for
 * each repetition. This inserts two equivalent loops with long steps after the ^.
 */
static void add_long_steps(struct buf *whole)
{
	const char *text = (char *)whole->data, *set, *end;
	struct buf longer = { 0 };

	set = !strncmp(text, "^(?:[", 5) ? text + 4 : !strncmp(text, "^([", 3) ? text + 2 : NULL;
	end = set ? strchr(set, ']') : NULL;
	if (!end || end[-1] == '\\' || strstr(text, "\\Q") ||
	    memchr(set + 1, '[', (size_t)(end - set)) || end[1] != '{' || end[2] < '1' ||
	    end[2] > '7' || (strncmp(end + 3, "})*", 3) != 0 && strncmp(end + 3, "})+", 3) != 0))
		return;
	buf_put_str(&longer, "^");
	for (int cnt = 8192; cnt >= 128; cnt /= 64)
		buf_printf(&longer, "(?:%.*s]{%d})*", (int)(end - set), set, cnt * (end[2] - '0'));
	buf_put(&longer, text + 1, whole->len - 1);
	buf_fini(whole);
	*whole = longer;
}

/* Compiles both codes. The way to the start of a match becomes part of the expression, so that the
 * DFA engine reads the text only once. */
static int compile_codes(struct pattern *p, const void *text, size_t len, size_t *ret_at)
{
	struct buf whole = { 0 };
	bool is_anchored;
	int err;

	p->code = compile_search(text, len, 0, &err, ret_at);
	if (!p->code)
		return err;
	is_anchored = info(p->code, PCRE2_INFO_ALLOPTIONS) & PCRE2_ANCHORED;
	buf_put_str(&whole, is_anchored ? "" : "\\A(?s:.*?)(?:");
	buf_put(&whole, text, len);
	buf_put(&whole, is_anchored ? "" : ")", is_anchored ? 1 : 2);
	if (!buf_err(&whole))
		add_long_steps(&whole);
	p->items = buf_err(&whole) ? NULL : calloc(whole.len, sizeof(*p->items));
	err = p->items ? 0 : PCRE2_ERROR_HEAP_FAILED;
	if (!err && !is_anchored) {
		pcre2_code_free(p->code);
		p->code = compile_search(whole.data, whole.len - 1, 0, &err, ret_at);
	}
	if (p->items && p->code) {
		p->has_backrefs = info(p->code, PCRE2_INFO_BACKREFMAX);
		p->item_cost = info(p->code, PCRE2_INFO_CAPTURECOUNT) +
			       info(p->code, PCRE2_INFO_MAXLOOKBEHIND);
		p->counted =
			compile_search(whole.data, whole.len - 1,
				       PCRE2_AUTO_CALLOUT | PCRE2_NO_AUTO_POSSESS, &err, ret_at);
		if (p->counted)
			pcre2_callout_enumerate(p->counted, survey_item,
						&(struct survey){ p, (char *)whole.data, 0 });
		else
			p->class_cost =
				2 + list_len((char *)whole.data, whole.len - 1, &p->has_properties);
		if (p->counted || (err != PCRE2_ERROR_HEAP_FAILED && !p->has_backrefs))
			err = 0;
	}
	buf_fini(&whole);
	return err;
}

/* Returns 0 or PCRE2's error code. */
static int new_search(const void *text, size_t len, struct pattern **ret, size_t *ret_at)
{
	struct pattern *p = calloc(1, sizeof(*p));
	int err = p ? compile_codes(p, text, len, ret_at) : PCRE2_ERROR_HEAP_FAILED;

	if (err)
		pattern_free(p);
	else
		*ret = p;
	return err;
}

int pattern_compile_search(const char *text, size_t len, struct pattern **ret,
			   char ret_sentence[SENTENCE_MAX])
{
	int err = PCRE2_ERROR_HEAP_FAILED, plain_err;
	struct buf translated = { 0 };
	size_t planes = pattern_ecma_translate(text, len, &translated);
	pcre2_code *plain;
	PCRE2_UCHAR why[128];
	size_t at = 0;

	if (planes > CASELESS_PLANES_MAX) {
		buf_fini(&translated);
		return sentence_refuse(ret_sentence, "pattern has too many wide ranges with (?i)");
	}
	if (!buf_err(&translated))
		err = new_search(translated.data, translated.len, ret, &at);
	buf_fini(&translated);
	/* A stored pattern must still compile if its translation is too large. */
	if (err && err != PCRE2_ERROR_HEAP_FAILED && !new_search(text, len, ret, &at))
		err = 0;
	plain = compile_search(text, len, 0, &plain_err, &at);
	if (!err)
		(*ret)->size = size_of(plain ? plain : (*ret)->code) + planes * CASELESS_PLANE_SIZE;
	pcre2_code_free(plain);
	if (!err || err == PCRE2_ERROR_HEAP_FAILED)
		return err ? -ENOMEM : 0;
	pcre2_get_error_message(err, why, sizeof(why));
	len = MIN(len, (size_t)64);
	if (err != plain_err)
		return sentence_refuse(ret_sentence, "pattern \"%.*s\": %s", (int)len, text, why);
	return sentence_refuse(ret_sentence, "pattern \"%.*s\": %s (at byte %zu)", (int)len, text,
			       why, at);
}

size_t pattern_size(const struct pattern *p)
{
	return p->size;
}

/* Costs are in quarter steps. */
struct search {
	const struct pattern *p;
	PCRE2_SPTR text;
	size_t len, pos;     /* pos: at the previous callback */
	size_t wide, narrow; /* characters that do and do not need the list of a class */
	pcre2_match_context *context;
	pcre2_match_data *data;
	uint64_t left, item_cost, char_cost;
	uint64_t branch_cnt; /* consecutive callbacks at `pos` */
	bool is_dfa;
};

static bool charge(struct search *s, uint64_t cost)
{
	s->left = s->left > cost ? s->left - cost : 0;
	return s->left;
}

static int on_item(pcre2_callout_block *b, void *ctx)
{
	struct search *s = ctx;
	const struct item *item = &s->p->items[b->pattern_position];
	size_t pos = b->current_position, rest = s->len - pos;
	uint64_t chars = MIN(rest, (size_t)item->reach), cost = s->item_cost;

	if (!s->is_dfa)
		chars += pos > s->pos ? pos - s->pos : 0;
	else if (item->is_lookaround)
		cost *= 2;
	else
		cost *= 1 + (item->is_possessive ? rest : chars);
	s->branch_cnt = pos == s->pos ? MIN(s->branch_cnt + 1, (uint64_t)BRANCH_MAX) : 0;
	if (s->is_dfa)
		cost += s->branch_cnt ? s->branch_cnt * DFA_BRANCH_COST : DFA_MOVE_COST;
	s->pos = pos;
	return charge(s, cost + (1 + chars) * s->char_cost) ? 0 : PCRE2_ERROR_CALLOUT;
}

static int search_backtracking(struct search *s)
{
	uint64_t share = 4 * (BACKTRACK_STEPS + (uint64_t)s->len * BACKTRACK_STEPS_FOR_BYTE) +
			 s->len * s->char_cost;
	uint64_t saved = s->p->has_backrefs || s->left < share ? 0 : s->left - share;
	int r;

	s->left -= saved;
	s->item_cost = BACKTRACK_ITEM_COST + s->p->item_cost;
	pcre2_set_heap_limit(s->context, STACK_MAX_KIB);
	r = pcre2_match(s->p->counted, s->text, s->len, 0, PCRE2_NO_UTF_CHECK, s->data, s->context);
	s->left += saved;
	return r;
}

/* Without callbacks, fails with PCRE2_ERROR_MATCHLIMIT at the first lookaround. */
static int search_dfa(struct search *s, bool has_callbacks)
{
	int space[2 + BRANCH_LEN * BRANCH_MAX], r = PCRE2_ERROR_DFA_WSSIZE;

	s->is_dfa = true;
	pcre2_set_heap_limit(s->context, SEARCH_HEAP_KIB);
	pcre2_set_match_limit(s->context, has_callbacks ? UINT32_MAX : 1);
	for (uint64_t cnt = BRANCH_MIN; r == PCRE2_ERROR_DFA_WSSIZE && cnt <= BRANCH_MAX;
	     cnt *= 2) {
		uint64_t cost = cnt * ((2 + cnt / 4) * (s->narrow + s->wide + 1) +
				       s->wide * s->p->class_cost);

		if (!has_callbacks && !charge(s, cost))
			return PCRE2_ERROR_CALLOUT;
		s->item_cost = DFA_ITEM_COST + s->p->item_cost + cnt / 2;
		r = pcre2_dfa_match(has_callbacks ? s->p->counted : s->p->code, s->text, s->len, 0,
				    PCRE2_NO_UTF_CHECK | PCRE2_DFA_SHORTEST, s->data, s->context,
				    space, 2 + BRANCH_LEN * cnt);
	}
	return r;
}

static void count_characters(struct search *s)
{
	size_t i = 0;

	while (i + 8 <= s->len && !(le64_load(s->text + i) & 0x8080808080808080U))
		i += 8;
	for (s->narrow = i; i < s->len; i++) {
		s->narrow += s->text[i] < 0x80;
		s->wide += s->text[i] >= 0xc0;
	}
	charge(s, s->wide ? s->len : s->len / 8);
	if (s->p->has_properties) {
		s->wide += s->narrow;
		s->narrow = 0;
	}
	s->char_cost = s->wide ? s->p->class_cost : 1;
}

/*
 * PCRE2's step limit does not count the text that it scans, so a search charges its own work. It
 * tries the backtracking engine first, which is the fastest and alone supports backreferences. If
 * that gives up, the DFA engine reads the text once, and its cost is charged in advance.
 * Lookarounds rescan the text, so for them the DFA engine runs with callouts too.
 */
int pattern_search(const struct pattern *p, const char *text, size_t len, uint64_t *work)
{
	pcre2_general_context *general = pcre2_general_context_create(arena_get, arena_put, NULL);
	uint64_t start = 4 * MIN(*work, UINT64_MAX / 4);
	struct search s = { .p = p,
			    .text = (PCRE2_SPTR)text,
			    .len = len,
			    .context = pcre2_match_context_create(general),
			    .data = pcre2_match_data_create(1, general),
			    .left = start };
	int r = PCRE2_ERROR_CALLOUT;

	PRE(general && s.context && s.data);
	pcre2_set_callout(s.context, on_item, &s);
	count_characters(&s);
	if (s.left && p->counted)
		r = search_backtracking(&s);
	pcre2_set_callout(s.context, NULL, NULL);
	if (r < PCRE2_ERROR_NOMATCH && !p->has_backrefs)
		r = p->has_lookahead ? PCRE2_ERROR_MATCHLIMIT : search_dfa(&s, false);
	pcre2_set_callout(s.context, on_item, &s);
	if (r == PCRE2_ERROR_MATCHLIMIT && !p->has_backrefs && p->counted)
		r = search_dfa(&s, true);
	pcre2_match_data_free(s.data);
	pcre2_match_context_free(s.context);
	pcre2_general_context_free(general);
	*work -= (start - s.left) / 4;
	/* 0 is a match whose groups did not fit. */
	return r >= 0 ? 1 : r == PCRE2_ERROR_NOMATCH ? 0 : -E2BIG;
}
