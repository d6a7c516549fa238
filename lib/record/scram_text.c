#include "lib/record/scram_text.h"

struct word scram_take_field(struct word *rest)
{
	const char *comma = rest->len ? memchr(rest->text, ',', rest->len) : NULL;
	struct word field = { rest->text, comma ? (size_t)(comma - rest->text) : rest->len };
	size_t len = field.len + (comma != NULL);

	*rest = (struct word){ rest->text + len, rest->len - len };
	return field;
}

struct word scram_value_of(struct word field, char key)
{
	if (field.len < 2 || field.text[0] != key || field.text[1] != '=')
		return word_of("");
	return (struct word){ field.text + 2, field.len - 2 };
}
