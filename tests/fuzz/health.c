/* A broker's list of problems. Whatever it contains, each problem is printed as one line. */
#include "daemon/core/health_list.h"
#include "lib/base/utf8.h"
#include "tests/lib/fixtures/fuzz.h"

static bool allows(void *ctx, const struct acl_object *on)
{
	return true;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	struct health h = { 0 }, merged = { 0 }, again = { 0 };
	struct buf text = { 0 }, message = { 0 };
	size_t line_cnt = 0;

	if (!health_decode(data, len, &h)) {
		health_merge(&merged, &h, false);
		health_merge(&merged, &h, true);
		health_encode(&merged, allows, NULL, &message);
		CHECK(!buf_err(&message) && !health_decode(message.data, message.len, &again));
		health_print(&again, allows, NULL, &text);
	}
	for (const struct health_set *s = again.sets; s < again.sets + HEALTH_CONDITION_CNT; s++)
		line_cnt += MIN(s->cnt, HEALTH_PRINTED_MAX) +
			    (s->unlisted_cnt + s->cnt - MIN(s->cnt, HEALTH_PRINTED_MAX) != 0);
	for (size_t i = 0; i < text.len; i++) {
		CHECK(text.data[i] >= ' ' || text.data[i] == '\n');
		line_cnt -= text.data[i] == '\n';
	}
	CHECK(!line_cnt && (!text.len || utf8_is_valid(text.data, text.len)));
	health_fini(&h);
	health_fini(&merged);
	health_fini(&again);
	buf_fini(&text);
	buf_fini(&message);
	return 0;
}
