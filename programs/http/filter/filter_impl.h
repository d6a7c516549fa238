/* The parsed form of a filter, which filter_parse.c builds and filter_match.c evaluates. */
#ifndef TOPICFS_HTTP_FILTER_IMPL_H
#define TOPICFS_HTTP_FILTER_IMPL_H

#include "lib/base/word.h"
#include "lib/record/json_scan.h"
#include "programs/http/filter/filter.h"
#include "programs/http/limits.h"

#include <locale.h>

enum filter_field {
	FILTER_KEY,
	FILTER_VALUE,
	FILTER_HEADERS,
	FILTER_PARTITION,
	FILTER_OFFSET,
	FILTER_TIMESTAMP,
	FILTER_FIELD_CNT
};

enum filter_op {
	FILTER_OR,
	FILTER_AND,
	FILTER_NOT,
	FILTER_TEXT,
	FILTER_EXISTS,
	FILTER_CONTAINS,
	FILTER_EQ,
	FILTER_NE,
	FILTER_LT,
	FILTER_LE,
	FILTER_GT,
	FILTER_GE,
};

/* Bytes in the filter's `texts`. */
struct filter_text {
	size_t pos, len;
};

struct filter_step {
	enum { STEP_NAME, STEP_INDEX, STEP_ANY } kind;
	struct filter_text name;
	uint64_t idx;
};

struct filter_node {
	enum filter_op op;
	const struct filter_node *left, *right; /* OR and AND; NOT has only left */
	enum filter_field field;
	struct filter_step steps[HTTP_FILTER_STEPS_MAX];
	unsigned step_cnt;
	enum scan_type type;	    /* of the literal */
	struct filter_text literal; /* a string is decoded, and in lowercase for a text search */
};

struct filter {
	struct filter_node nodes[HTTP_FILTER_NODES_MAX];
	unsigned node_cnt;
	const struct filter_node *root;
	struct buf texts;
	locale_t locale; /* for lowercase letters outside ASCII; 0 if the system has none */
};

extern const char *const filter_field_names[FILTER_FIELD_CNT];

/* Appends valid UTF-8 in lowercase. */
void filter_put_lower(const struct filter *f, struct word text, struct buf *out);

#endif
