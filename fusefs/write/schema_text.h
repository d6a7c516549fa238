/*
 * The text that is written to a schema's file. It may start with a header:
 *
 *     reference subject=money version=1 name=shop/money.proto
 *     contract {"metadata":{...},"ruleSet":{...}}
 *     ---
 *
 * There is one line for each reference. The name extends to the end of its line, and the version
 * may be `latest`. The line of dashes is optional. It ends the header, whatever follows.
 */
#ifndef TOPICFS_FUSEFS_SCHEMA_TEXT_H
#define TOPICFS_FUSEFS_SCHEMA_TEXT_H

#include "lib/record/json_tree.h"
#include "shared/backend/backend_schemas.h"

/* The longest text, with its header. */
#define SCHEMA_TEXT_MAX (SCHEMA_LEN_MAX + SCHEMA_DIRECT_MAX * 640U + 2 * SCHEMA_CONTRACT_MAX)

/* The state of the scan of a text that arrives in pieces. Starts zeroed. */
struct schema_scan {
	size_t header_len; /* so far */
	size_t pos;	   /* the bytes before it are header, whitespace or counted in `pieces` */
	bool is_header_done;
	enum { SCAN_UNDECIDED, SCAN_JSON, SCAN_PROTOBUF } kind;
	struct json_pieces pieces;
};

/* Continues with the bytes that were appended since the last call. format is the one in the file's
 * name, or "". Returns true if the text may now be a complete JSON document. The end of a Protobuf
 * schema cannot be recognized. */
bool schema_scan_step(struct schema_scan *s, struct word text, const char *format);
/* Sets the text, the references and the contract of *sent, which borrow from `text` and `room`.
 * Fails with -EBADMSG or -EMSGSIZE. */
MUST_CHECK int schema_scan_split(const struct schema_scan *s, struct word text,
				 struct be_reference room[SCHEMA_DIRECT_MAX],
				 struct be_schema_text *sent, struct be_why *why);
/* Removes `name=value` and the spaces before it from the front of a line. Returns false and leaves
 * the line unchanged if it starts with anything else. */
bool schema_take_field(struct word *line, const char *name, struct word *ret);
/* A positive decimal number up to max, or else 0. */
uint32_t schema_number(struct word digits, uint32_t max);

#endif
