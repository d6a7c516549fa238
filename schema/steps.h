/*
 * Work that a schema or a value can cause, counted down. Both come from users, and one thread
 * serves everybody: so whatever goes over a part of either says how much before it does, and at 0
 * the answer is no. A step is some five nanoseconds; what counts too little here is a way to keep
 * the broker busy.
 */
#ifndef TOPICFS_SCHEMA_STEPS_H
#define TOPICFS_SCHEMA_STEPS_H

#include "record/json_tree.h"

/* To compile a schema: for each of its bytes, and beyond that. */
#define COMPILE_STEPS_FOR_BYTE 100U
#define STEPS_TO_COMPILE 4000000U
/* To check a value: for each of its bytes, and beyond that; for patterns PATTERN_WORK beyond. */
#define STEPS_FOR_BYTE 64U
#define WORK_FOR_BYTE 256U
#define STEPS_TO_CHECK 500000U
/* To look at a value by one schema of those within a schema, and for a pattern or a name: beside
 * the work that each has. */
#define LOOK_STEPS 8U
#define PATTERN_STEPS 20U
#define NAME_STEPS 8U
/* So many bytes are compared in a step. */
#define STEP_BYTES 64U

#define SCHEMA_TAKES_TOO_LONG "validating it against the schema would take too long"

/* Returns whether any are left; when there are none it stays so. */
static inline bool steps_take(uint64_t *left, uint64_t cnt)
{
	*left = *left > cnt ? *left - cnt : 0;
	return *left;
}

static inline uint64_t steps_to_compile(const struct json_tree *schema)
{
	return STEPS_TO_COMPILE + (uint64_t)schema->len * COMPILE_STEPS_FOR_BYTE;
}

/* To go over the text of a value: the digits of a number are read one by one. */
static inline uint64_t steps_for_text(const struct json_node *n)
{
	return n->type == JSON_NUMBER ? n->len / 2 : n->len / STEP_BYTES;
}

#endif
