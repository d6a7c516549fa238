/* Shared by the writers and the reader of the json and jsonl formats. */
#ifndef TOPICFS_RECORD_JSON_IMPL_H
#define TOPICFS_RECORD_JSON_IMPL_H

#include "lib/record/jsonl.h"

/* Returns 1 if well-formed stored headers have distinct names, 0 if not, or -ENOMEM. Names with
 * equal hashes are treated as equal, in both input and output. */
int json_names_are_distinct(const uint8_t *headers, size_t len);

#endif
