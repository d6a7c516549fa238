/*
 * Budgets for the work that a schema or a value can cause.
 *
 * Both are user input, and a single thread serves all clients. Code that traverses either one must
 * therefore charge the cost in advance, and fail when the budget reaches 0. A step is about five
 * nanoseconds. Charging too little would let one client stall the broker.
 */
#ifndef TOPICFS_SCHEMA_STEPS_H
#define TOPICFS_SCHEMA_STEPS_H

#include "lib/record/json_tree.h"

/* Budget for compiling a schema: a per-byte allowance and a fixed amount. */
#define COMPILE_STEPS_FOR_BYTE 100U
#define STEPS_TO_COMPILE 4000000U
/* Budget for validating a value: per-byte allowances and a fixed amount. The fixed amount for
 * patterns is PATTERN_WORK. */
#define STEPS_FOR_BYTE 64U
#define STEPS_FOR_LARGE_BYTE 11U
#define LARGE_LEN (1U << 20)
#define STEPS_TO_CHECK 500000U
/* Fixed overhead of applying a subschema, matching a pattern and looking up a name. */
#define LOOK_STEPS 8U
#define PATTERN_STEPS 20U
#define NAME_STEPS 8U
/* Comparing two short numbers. */
#define NUMBER_STEPS 3U
/* Number of bytes compared in one step. */
#define STEP_BYTES 64U

#define SCHEMA_TAKES_TOO_LONG "validating it against the schema would take too long"

/* Charges cnt steps and returns whether any remain. An exhausted budget stays at 0. */
static inline bool steps_take(uint64_t *left, uint64_t cnt)
{
	*left = *left > cnt ? *left - cnt : 0;
	return *left;
}

static inline uint64_t steps_to_compile(const struct json_tree *schema)
{
	return STEPS_TO_COMPILE + (uint64_t)schema->len * COMPILE_STEPS_FOR_BYTE;
}

/* The per-byte allowance of one value. It stays below 100 ms for values up to LARGE_LEN. */
static inline uint64_t steps_for_value(uint64_t len)
{
	return MIN(len * STEPS_FOR_BYTE, MAX(len, (uint64_t)LARGE_LEN) * STEPS_FOR_LARGE_BYTE);
}

/* Cost of scanning a value's text. Numbers cost more because they are parsed digit by digit. */
static inline uint64_t steps_for_text(const struct json_node *n)
{
	return n->type == JSON_NUMBER ? n->len / 2 : n->len / STEP_BYTES;
}

#endif
