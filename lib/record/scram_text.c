#include "lib/record/scram_text.h"

struct word scram_value_of(struct word field, char key)
{
	if (field.len < 2 || field.text[0] != key || field.text[1] != '=')
		return word_of("");
	return (struct word){ field.text + 2, field.len - 2 };
}
