#include "shared/client/usage.h"

#include "shared/client/text.h"

unsigned usage_keys(const struct mount *m)
{
	struct refusal ignored = { 0 };
	struct word line, name;
	struct buf text = { 0 };
	unsigned keys = 0;
	size_t pos = 0;
	bool good = mount_read(m, &text, &ignored, USAGE_FILE);

	while (good && text_line(&text, &pos, &line) && text_word(&line, &name))
		for (unsigned key = 0; key < QUOTA_KEY_CNT; key++)
			keys |= (unsigned)word_is(name, quota_key_name(key)) << key;
	buf_fini(&text);
	return keys;
}
