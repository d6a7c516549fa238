#include "base/pattern.h"

#include "base/assert.h"

#include <errno.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>

struct pattern {
	pcre2_code *code;
	/* Of schemas: the text, and where a search has met what reads on by itself, a code that
	 * tells of each item that it begins. */
	char *text;
	size_t len;
	pcre2_code *telling;
	pcre2_match_context *context;
	pcre2_match_data *data;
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
	pcre2_code_free(p->telling);
	pcre2_match_context_free(p->context);
	pcre2_match_data_free(p->data);
	free(p->text);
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

/* ---- Of schemas ---- */

/*
 * Their texts may be long, and no count of steps bounds the engine above: going along a text takes
 * none. So these are run by PCRE2's other engine, which reads the text once and follows all
 * branches at a time. For each letter it compares each branch with the others. How many there are
 * is not known before; few patterns have more than the least, and for the others it is done again
 * with room for more.
 *
 * What looks ahead ("(?=") and the like reads on by itself, each time, with branches of its own.
 * The engine ends when it meets one, and from then on a second code of the pattern is run, which
 * calls back before each item of the pattern that a branch begins: those are counted.
 */
#define BRANCH_MIN 8U
#define BRANCH_MAX 1024U
/* Numbers of the workspace that a branch takes, in two lists. */
#define BRANCH_LEN 6U
/* To begin an item, and to read a letter with it. */
#define ITEM_WORK 64U
#define SEARCH_HEAP_KIB 1024U

static pcre2_code *compile_search(const char *text, size_t len, uint32_t options, int *ret_err,
				  size_t *ret_at)
{
	pcre2_compile_context *context = pcre2_compile_context_create(NULL);
	pcre2_code *code;

	*ret_err = PCRE2_ERROR_HEAP_FAILED;
	if (!context)
		return NULL;
	pcre2_set_parens_nest_limit(context, PATTERN_DEPTH_MAX);
	pcre2_set_compile_extra_options(context, PCRE2_EXTRA_ALT_BSUX);
	code = pcre2_compile((PCRE2_SPTR)text, len,
			     PCRE2_UTF | PCRE2_ALT_BSUX | PCRE2_ALLOW_EMPTY_CLASS |
				     PCRE2_DOLLAR_ENDONLY | PCRE2_NEVER_BACKSLASH_C | options,
			     ret_err, ret_at, context);
	pcre2_compile_context_free(context);
	return code;
}

/* The way to where a match begins is part of the expression, so that the text is read once; the
 * expression has to be sound by itself. Puts the text that is compiled into p. */
static pcre2_code *compile_from_start(struct pattern *p, const char *text, size_t len, int *ret_err,
				      size_t *ret_at)
{
	static const char before[] = "\\A(?s:.*?)(?:";
	pcre2_code *code = compile_search(text, len, 0, ret_err, ret_at);
	uint32_t options = 0;
	bool is_whole;

	if (!code)
		return NULL;
	pcre2_pattern_info(code, PCRE2_INFO_ALLOPTIONS, &options);
	/* It begins with ^ itself. */
	is_whole = options & PCRE2_ANCHORED;
	p->text = malloc(sizeof(before) + len);
	if (!p->text) {
		pcre2_code_free(code);
		*ret_err = PCRE2_ERROR_HEAP_FAILED;
		return NULL;
	}
	p->len = is_whole ? len : sizeof(before) + len;
	if (is_whole) {
		memcpy(p->text, text, len);
		return code;
	}
	pcre2_code_free(code);
	memcpy(p->text, before, sizeof(before) - 1);
	memcpy(p->text + sizeof(before) - 1, text, len);
	p->text[sizeof(before) - 1 + len] = ')';
	return compile_search(p->text, p->len, 0, ret_err, ret_at);
}

int pattern_compile_search(const char *text, size_t len, struct pattern **ret,
			   char ret_sentence[SENTENCE_MAX])
{
	struct pattern *p = calloc(1, sizeof(*p));
	uint32_t backref = 0;
	PCRE2_UCHAR why[128];
	size_t at = 0;
	int err;

	if (!p)
		return -ENOMEM;
	p->context = pcre2_match_context_create(NULL);
	p->data = pcre2_match_data_create(1, NULL);
	if (!p->context || !p->data) {
		pattern_free(p);
		return -ENOMEM;
	}
	pcre2_set_heap_limit(p->context, SEARCH_HEAP_KIB);
	p->code = compile_from_start(p, text, len, &err, &at);
	if (p->code)
		pcre2_pattern_info(p->code, PCRE2_INFO_BACKREFMAX, &backref);
	if (p->code && !backref) {
		*ret = p;
		return 0;
	}
	pattern_free(p);
	if (backref)
		return sentence_refuse(ret_sentence,
				       "pattern \"%.*s\": backreferences are not supported",
				       (int)MIN(len, (size_t)64), text);
	if (err == PCRE2_ERROR_HEAP_FAILED)
		return -ENOMEM;
	pcre2_get_error_message(err, why, sizeof(why));
	return sentence_refuse(ret_sentence, "pattern \"%.*s\": %s (at byte %zu)",
			       (int)MIN(len, (size_t)64), text, (const char *)why, at);
}

size_t pattern_size(const struct pattern *p)
{
	size_t size = 0;

	pcre2_pattern_info(p->code, PCRE2_INFO_SIZE, &size);
	return size;
}

/* Each size of the workspace takes its own share of the work. */
static int search(const struct pattern *p, const char *text, size_t len, uint64_t *work)
{
	int space[2 + BRANCH_LEN * BRANCH_MAX], r = PCRE2_ERROR_DFA_WSSIZE;

	pcre2_set_match_limit(p->context, 1);
	for (uint32_t cnt = BRANCH_MIN; r == PCRE2_ERROR_DFA_WSSIZE && cnt <= BRANCH_MAX;
	     cnt *= 2) {
		uint64_t own = (uint64_t)cnt * cnt * (len + 1);

		if (own > *work)
			return PCRE2_ERROR_CALLOUT;
		*work -= own;
		r = pcre2_dfa_match(p->code, (PCRE2_SPTR)text, len, 0,
				    PCRE2_NO_UTF_CHECK | PCRE2_DFA_SHORTEST, p->data, p->context,
				    space, 2 + BRANCH_LEN * cnt);
	}
	return r;
}

/* ---- What looks ahead ---- */

struct telling {
	const struct pattern *p;
	size_t len;    /* of the text that is searched */
	uint64_t item; /* work for each */
	uint64_t *work;
};

/*
 * How many letters an item can read before it is told of another one: those that it counts
 * ("a{30}"), or with what gives nothing back ("a*+") all. Groups have items of their own.
 */
static size_t reach(const char *item, size_t len)
{
	size_t most = 0, n = 0;
	bool is_counted = false;

	if (!len || *item == ')')
		return 0;
	if (len > 2 && item[len - 1] == '+' && strchr("*+}", item[len - 2]))
		return SIZE_MAX;
	for (size_t i = 0; i < len; i++) {
		bool is_digit = item[i] >= '0' && item[i] <= '9';

		is_counted = item[i] == '{' || (is_counted && (is_digit || item[i] == ','));
		n = is_counted && is_digit ? n * 10 + (size_t)(item[i] - '0') : 0;
		most = MAX(most, MIN(n, (size_t)UINT16_MAX));
	}
	return most;
}

static int on_item(pcre2_callout_block *b, void *ctx)
{
	const struct telling *t = ctx;
	size_t letters = MIN(reach(t->p->text + b->pattern_position, b->next_item_length),
			     t->len - b->current_position);
	uint64_t own = t->item * (1 + letters);

	if (own > *t->work)
		return PCRE2_ERROR_CALLOUT;
	*t->work -= own;
	return 0;
}

static int search_telling(struct pattern *p, const char *text, size_t len, uint64_t *work)
{
	int space[2 + BRANCH_LEN * BRANCH_MAX], r;
	struct telling t = { .p = p, .len = len, .work = work };
	size_t at;

	if (!p->telling)
		p->telling = compile_search(p->text, p->len,
					    PCRE2_AUTO_CALLOUT | PCRE2_NO_AUTO_POSSESS, &r, &at);
	/* It may be too large with the calls. What compiling says is no negative number. */
	if (!p->telling)
		return PCRE2_ERROR_CALLOUT;
	pcre2_set_match_limit(p->context, UINT32_MAX);
	pcre2_set_callout(p->context, on_item, &t);
	r = PCRE2_ERROR_DFA_WSSIZE;
	for (uint32_t cnt = BRANCH_MIN; r == PCRE2_ERROR_DFA_WSSIZE && cnt <= BRANCH_MAX;
	     cnt *= 2) {
		t.item = ITEM_WORK + cnt / 4;
		r = pcre2_dfa_match(p->telling, (PCRE2_SPTR)text, len, 0,
				    PCRE2_NO_UTF_CHECK | PCRE2_DFA_SHORTEST, p->data, p->context,
				    space, 2 + BRANCH_LEN * cnt);
	}
	return r;
}

int pattern_search(struct pattern *p, const char *text, size_t len, uint64_t *work)
{
	int r = p->telling ? PCRE2_ERROR_MATCHLIMIT : search(p, text, len, work);

	if (r == PCRE2_ERROR_MATCHLIMIT)
		r = search_telling(p, text, len, work);
	/* 0: there was no room to say where. */
	return r >= 0 ? 1 : r == PCRE2_ERROR_NOMATCH ? 0 : -E2BIG;
}
