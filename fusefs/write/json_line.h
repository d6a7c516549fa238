/*
 * Parses one line that was written to a json or jsonl file.
 */
#ifndef TOPICFS_FUSEFS_JSON_LINE_H
#define TOPICFS_FUSEFS_JSON_LINE_H

#include "fusefs/fs.h"
#include "lib/record/json.h"

/* Like json_get_record(). For jsonl, also encodes the value if the topic has an Avro or Protobuf
 * schema, and fails with -EBADMSG if that is not possible. */
MUST_CHECK int json_line_get(struct fs *fs, const struct handle *h, const char *line, size_t len,
			     struct buf *arena, struct json_record *ret, struct be_why *why);

#endif
