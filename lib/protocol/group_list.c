#include "lib/protocol/group_list.h"

#include "lib/base/word_parse.h"
#include "lib/record/json_text.h"

#include <string.h>

void group_summary_put(const struct group_summary *s, struct buf *out)
{
	buf_put_str(out, "{\"group_id\":");
	json_put_string(out, s->name.text, s->name.len);
	buf_put_str(out, ",\"state\":");
	json_put_string(out, s->state.text, s->state.len);
	buf_printf(out, ",\"members\":%llu,\"lag\":%lld", (unsigned long long)s->member_cnt,
		   (long long)s->lag.lag);
	if (s->lag.unknown_cnt)
		buf_printf(out, ",\"offline\":%zu", s->lag.unknown_cnt);
	if (s->lag.age_ms > 0)
		buf_printf(out, ",\"age_ms\":%lld", (long long)s->lag.age_ms);
	if (s->problems.len)
		buf_printf(out, ",\"problems\":[%.*s]", (int)s->problems.len, s->problems.data);
	buf_put_u8(out, '}');
	out->err = out->err ?: s->problems.err;
}

bool group_list_parse_name(const char *name, const char **ret_topic)
{
	struct word rest = word_of(name);

	*ret_topic = NULL;
	if (!word_take_prefix(&rest, GROUP_LIST_FILE))
		return false;
	if (word_take_prefix(&rest, "@"))
		*ret_topic = rest.text;
	return *ret_topic || !rest.len;
}
