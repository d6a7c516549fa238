#include "programs/client/usage.h"

#include "programs/client/text.h"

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

int64_t usage_delay_ms(const struct mount *m, enum quota_key key)
{
	struct refusal ignored = { 0 };
	struct word line, name;
	struct buf text = { 0 };
	int64_t delay_ms = -1;
	size_t pos = 0;
	bool good = mount_read(m, &text, &ignored, USAGE_FILE);

	while (good && text_line(&text, &pos, &line) && text_word(&line, &name))
		if (word_is(name, quota_key_name(key)))
			delay_ms = (int64_t)word_uint(text_value(line, "delay_ms"));
	buf_fini(&text);
	return delay_ms;
}
