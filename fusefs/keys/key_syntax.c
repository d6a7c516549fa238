#include "fusefs/keys/key_syntax.h"

#include "lib/base/assert.h"

#include <string.h>

struct word key_syntax_trim(struct word piece, bool is_first)
{
	const uint8_t *data = (const uint8_t *)piece.text;
	size_t start = 0, end = piece.len;

	while (!is_first && start < MIN(end, (size_t)3) && (data[start] & 0xc0) == 0x80)
		start++;
	for (size_t len = 1; len <= MIN(piece.len - start, (size_t)3); len++) {
		const uint8_t c = data[piece.len - len];

		if ((c & 0xc0) == 0x80)
			continue;
		if (c >= 0xc2 && c <= 0xf4 && len < (c < 0xe0 ? 2U : c < 0xf0 ? 3U : 4U))
			end -= len;
		break;
	}
	return (struct word){ piece.text + start, end - start };
}

bool key_syntax_ends_json(struct json_progress *j, char c)
{
	const bool was_escaped = j->is_escaped;

	if (j->is_in_string) {
		j->is_escaped = !was_escaped && c == '\\';
		j->is_in_string = was_escaped || c != '"';
		return !j->is_in_string && !j->depth;
	}
	if (c == ' ' || c == '\t' || c == '\r' || c == '\n')
		return j->has_begun && !j->depth && !j->has_ended;
	j->has_begun = true;
	if (j->has_ended)
		return true;
	if (c == '}' || c == ']')
		return !j->depth || !--j->depth;
	j->depth += c == '{' || c == '[';
	j->is_in_string = c == '"';
	return !j->depth && !j->is_in_string && !strchr("+-.0123456789Etruefalsn", c);
}
