/* GET /api/v1/topic-settings: the help texts and valid values from the broker's own table. */
#include "gateway/http/calls.h"

#include "metadata/topic_config.h"
#include "record/json_text.h"

static void put_setting(const struct setting *s, struct buf *out)
{
	struct buf bounds = { 0 };

	buf_printf(out, "{\"name\":\"%s\",\"help\":", s->name);
	json_put_string(out, s->help, strlen(s->help));
	setting_print_bounds(s, &bounds);
	buf_put_str(out, ",\"values\":");
	json_put_string(out, (const char *)bounds.data, bounds.len);
	if (buf_err(&bounds))
		out->err = buf_err(&bounds);
	buf_fini(&bounds);
	if (s->type == SETTING_CHOICE) {
		for (unsigned i = 0; s->choices[i]; i++)
			buf_printf(out, "%s\"%s\"", i ? "," : ",\"choices\":[", s->choices[i]);
		buf_put_u8(out, ']');
	}
	buf_put_u8(out, '}');
}

bool call_setting_list(struct request *q, struct answer *a)
{
	(void)q;
	for (unsigned i = 0; i < TOPIC_SETTING_CNT; i++) {
		buf_put_str(&a->body, i ? "," : "{\"settings\":[");
		put_setting(&topic_settings[i], &a->body);
	}
	buf_put_str(&a->body, "]}\n");
	return true;
}
