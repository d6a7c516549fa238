/*
 * Finds the parts of a new value that can be validated before the rest has been written.
 */
#ifndef TOPICFS_FUSEFS_KEY_SYNTAX_H
#define TOPICFS_FUSEFS_KEY_SYNTAX_H

#include "lib/base/word.h"

#include <stdint.h>

/* How far consecutive writes have got in a JSON text. */
struct json_progress {
	uint64_t pos, depth;
	bool has_begun, has_ended, is_in_string, is_escaped;
};

/* Drops the bytes at both ends that may belong to a UTF-8 character of another piece. */
struct word key_syntax_trim(struct word piece, bool is_first);
/* Takes the next byte. Returns true if no further bytes could make an invalid text valid. */
bool key_syntax_ends_json(struct json_progress *j, char c);

#endif
