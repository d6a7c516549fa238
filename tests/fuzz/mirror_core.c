/* The messages between a broker and topicfs-mirror, their rows, and a link's settings. */
#include "shared/mirror/link_settings.h"
#include "shared/mirror/mirror_message.h"
#include "tests/lib/fixtures/fuzz.h"

static void check_message(const uint8_t *data, size_t len)
{
	struct buf again = { 0 };
	struct mirror_message m;
	struct mirror_row row;
	struct cursor c;
	int64_t used = mirror_message_get(data, len, &m);

	if (used > 0) {
		mirror_message_put(&again, &m);
		CHECK(fuzz_equal(again.data, again.len, data, (size_t)used));
	}
	buf_reset(&again);
	cur_init(&c, data, len);
	while (mirror_row_next(&c, &row))
		mirror_row_put(&again, &row);
	CHECK(again.len <= len && fuzz_equal(again.data, again.len, data, c.err ? again.len : len));
	buf_fini(&again);
}

/* The stored form of valid settings is valid, and stays the same. */
static void check_settings(struct word text)
{
	struct buf printed[2] = { 0 };
	char why[SENTENCE_MAX] = "";
	struct link_settings s;

	for (unsigned i = 0; i < ARRAY_CNT(printed); i++) {
		link_settings_init(&s);
		if (link_settings_apply(&s, text, why)) {
			CHECK(!i && *why);
			return;
		}
		CHECK(!link_settings_check(&s, why) || *why);
		link_settings_print(&s, true, &printed[i]);
		text = (struct word){ (const char *)printed[i].data, printed[i].len };
	}
	CHECK(fuzz_equal(printed[0].data, printed[0].len, printed[1].data, printed[1].len));
	buf_fini(&printed[0]);
	buf_fini(&printed[1]);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	check_message(data, len);
	check_settings((struct word){ (const char *)data, len });
	return 0;
}
