/* Names below a topic: what is understood can be written in one way, which is understood alike. */
#include "shared/backend/view.h"
#include "fusefs/groups/stream_name.h"
#include "lib/base/limits.h"
#include "lib/base/rfc3339.h"
#include "lib/record/json_time.h"
#include "lib/record/key_path.h"
#include "tests/lib/fixtures/fuzz.h"

#include <errno.h>
#include <stdlib.h>

static void put_position(struct buf *b, const struct position *p)
{
	char text[RFC3339_LEN + 1];

	switch (p->kind) {
	case POSITION_NONE:
		break;
	case POSITION_EARLIEST:
		buf_put_str(b, "earliest");
		break;
	case POSITION_LATEST:
		buf_put_str(b, "latest");
		break;
	case POSITION_OFFSET:
		buf_printf(b, "%lld", (long long)p->value);
		break;
	case POSITION_LAST_N:
		buf_printf(b, "-%lld", (long long)p->value);
		break;
	case POSITION_AGE_MS:
		buf_printf(b, "-%lldms", (long long)p->value);
		break;
	case POSITION_TIME_MS:
		if (p->value >= 0 && !json_time_unit(p->value)) {
			buf_printf(b, "t%lld", (long long)p->value);
			break;
		}
		rfc3339_encode(p->value, text);
		buf_put_str(b, text);
		break;
	}
}

static void put_view(struct buf *b, const struct view *v)
{
	static const char *const formats[] = { ".lines", ".json", ".msg", ".batch", ".jsonl" };

	if (v->what == VIEW_ALL)
		buf_put_str(b, "all");
	else
		buf_printf(b, "%u", v->partition);
	if (v->has_at) {
		buf_put_str(b, "@");
		put_position(b, &v->from);
		if (v->is_range)
			buf_put_str(b, "..");
		put_position(b, &v->to);
	}
	buf_put_str(b, formats[v->format]);
	buf_put_u8(b, 0);
}

static bool position_is(const struct position *a, const struct position *b)
{
	return a->kind == b->kind && a->value == b->value;
}

static bool is_sane(const struct position *p, enum view_what what)
{
	if (p->kind == POSITION_OFFSET && (what == VIEW_ALL || p->value < 0))
		return false;
	return p->kind != POSITION_LAST_N || p->value >= 0;
}

static void check_view(const struct view *v)
{
	struct view again;
	struct buf b;

	CHECK(v->partition < PARTITION_CNT_MAX);
	CHECK(v->from.kind != POSITION_NONE);
	CHECK(v->is_plain == (v->what == VIEW_PARTITION && v->format == VIEW_LINES && !v->has_at));
	CHECK(v->is_range || v->to.kind == POSITION_NONE);
	CHECK(is_sane(&v->from, v->what) && is_sane(&v->to, v->what));
	buf_init(&b);
	put_view(&b, v);
	CHECK(!buf_err(&b));
	/* A time before the year 0 can be meant (by an offset) but not be written. */
	if (v->from.value >= -62167219200000 && v->to.value >= -62167219200000) {
		CHECK(!view_parse((char *)b.data, &again));
		CHECK(again.what == v->what && again.partition == v->partition &&
		      again.format == v->format && again.is_plain == v->is_plain &&
		      again.has_at == v->has_at && again.is_range == v->is_range);
		CHECK(position_is(&again.from, &v->from) && position_is(&again.to, &v->to));
	}
	buf_fini(&b);
}

static void check_stream_name(const char *name)
{
	char why[STREAM_NAME_WHY_LEN];
	struct stream_options o;
	enum view_format format;
	int err = stream_name_parse(name, &o, &format, why);

	CHECK(err == (*why ? -EINVAL : 0));
	if (err)
		return;
	CHECK(stream_can_end(&o) || o.commit || o.records);
	CHECK(o.records <= STREAM_RECORDS_MAX && !(o.records && (o.take || o.peeks)));
	CHECK(o.take ? o.take <= STREAM_TAKE_MAX && view_is_json(format) : !o.lease_ms);
	CHECK(o.wait_ms >= 0 && o.lease_ms >= 0 && o.lease_ms <= INT32_MAX);
}

static void check_key(const char *name, const uint8_t *data, size_t len)
{
	uint8_t key[KEY_PATH_KEY_MAX];
	struct buf path = { 0 };
	struct key_path parsed;
	struct view v;
	size_t key_len;

	CHECK(view_parse_key(name, &v) || v.what == VIEW_KEY || v.what == VIEW_VALUE);
	CHECK(key_path_get(name, key, &key_len) || key_len <= len);
	len = MIN(len, sizeof(key));
	key_path_put(&path, data, len);
	buf_put_u8(&path, 0);
	CHECK(!key_path_get((const char *)path.data, key, &key_len));
	CHECK(key_len == len && (!len || !memcmp(key, data, len)));
	/* No key has the name of a prefix. */
	CHECK(key_path_parse(name, &parsed) || !parsed.is_prefix ||
	      key_path_get(name, key, &key_len) == -EINVAL);
	buf_reset(&path);
	key_path_put_prefix(&path, data, len);
	buf_put_u8(&path, 0);
	CHECK(!key_path_parse((const char *)path.data, &parsed) && parsed.is_prefix);
	CHECK(parsed.prefix_len == len && (!len || !memcmp(parsed.prefix, data, len)));
	buf_fini(&path);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	char *name = fuzz_string(data, len), *text = fuzz_copy(data, len);
	struct position with, without;
	struct view v;
	int err = view_parse(name, &v), err_with = position_parse(text, len, true, &with),
	    err_without = position_parse(text, len, false, &without);

	CHECK(!err || err == -ENOENT || err == -EINVAL);
	if (!err)
		check_view(&v);
	CHECK(err || view_wait_ms(name) < 0 || (v.has_at && !v.is_range));
	CHECK(!err_with || (err_with == -EINVAL && err_without == -EINVAL));
	if (!err_with)
		CHECK(with.kind != POSITION_NONE && is_sane(&with, VIEW_PARTITION));
	if (!err_without)
		CHECK(position_is(&with, &without) && is_sane(&without, VIEW_ALL));
	if (strchr(name, '@'))
		check_stream_name(name);
	check_key(name, data, len);
	free(name);
	free(text);
	return 0;
}
