/* The help texts and valid values of topic and link settings, from the broker's own tables. */
#include "programs/http/calls.h"
#include "shared/client/text.h"

#include "lib/record/json_text.h"
#include "raft/metadata/topic_config.h"
#include "shared/mirror/link_settings.h"

#include <errno.h>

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

static bool put_table(const struct setting *table, unsigned cnt, struct buf *out)
{
	for (unsigned i = 0; i < cnt; i++) {
		buf_put_str(out, i ? "," : "{\"settings\":[");
		put_setting(&table[i], out);
	}
	buf_put_str(out, "]}\n");
	return true;
}

bool call_setting_list(struct request *q, struct answer *a)
{
	return put_table(topic_settings, TOPIC_SETTING_CNT, &a->body);
}

bool call_link_setting_list(struct request *q, struct answer *a)
{
	return put_table(link_setting_table, LINK_SETTING_CNT, &a->body);
}

bool settings_parse_change(struct request *q, struct buf *config)
{
	struct scan_value member;
	struct scan s;

	scan_init(&s, q->body.data, q->body.len);
	scan_open(&s, '{');
	while (scan_member(&s, &member))
		if (scan_is(&member, "config"))
			text_take_settings(&s, config);
		else
			scan_fail(&s, "unknown field; expected config");
	if (!scan_end(&s))
		return refuse_http(&q->refusal, 400, "invalid request body: %s", s.why);
	if (buf_err(config))
		return refuse(&q->refusal, ENOMEM, "not enough memory for the settings");
	return config->len ||
	       refuse_http(&q->refusal, 400, "the request body contains no settings");
}
