/* The broker's messages, the actions and the step; see source_impl.h. */
#include "programs/mirror/source/source_impl.h"

#include "shared/mirror/name_filter.h"

#include <errno.h>
#include <stdlib.h>

struct source *source_new(void)
{
	struct source *s = calloc(1, sizeof(*s));

	if (!s)
		return NULL;
	list_init(&s->lost);
	list_init(&s->seeking);
	list_init(&s->deliveries);
	list_init(&s->queries);
	s->due_ms = s->seek_ms = INT64_MAX;
	return s;
}

void source_free(struct source *s)
{
	if (!s)
		return;
	for (size_t i = 0; i < s->slot_cnt; i++)
		source_pull_drop(s, (uint32_t)i);
	source_deliveries_fini(s);
	source_queries_fini(s);
	source_nodes_fini(s);
	buf_fini(&s->actions);
	buf_fini(&s->out);
	buf_fini(&s->request);
	free((void *)s->slots);
	free(s->text);
	free(s);
}

const struct link_settings *source_settings(const struct source *s)
{
	return s->text ? &s->settings : NULL;
}

void *source_alloc(struct source *s, size_t len)
{
	void *p = calloc(1, MAX(len, (size_t)1));

	if (!p)
		s->err = -ENOMEM;
	return p;
}

void source_set_text(struct source *s, char **text, const char *value)
{
	if (*text && value && !strcmp(*text, value))
		return;
	free(*text);
	*text = value ? strdup(value) : NULL;
	if (value && !*text)
		s->err = -ENOMEM;
}

bool source_check(struct source *s, const struct buf *b)
{
	if (buf_err(b))
		s->err = -ENOMEM;
	return !buf_err(b);
}

/* ---- Output ---- */

void source_act(struct source *s, const struct source_action *a)
{
	if (s->actions_pos == s->actions.len)
		s->actions_pos = s->actions.len = 0;
	buf_put(&s->actions, a, sizeof(*a));
	buf_put(&s->actions, a->data.text, a->data.len);
	source_check(s, &s->actions);
}

bool source_next_action(struct source *s, struct source_action *ret)
{
	if (s->err || s->actions_pos == s->actions.len)
		return false;
	memcpy(ret, s->actions.data + s->actions_pos, sizeof(*ret));
	ret->data.text = (const char *)s->actions.data + s->actions_pos + sizeof(*ret);
	s->actions_pos += sizeof(*ret) + ret->data.len;
	return true;
}

struct word source_output(const struct source *s)
{
	if (s->out_pos == s->out.len || buf_err(&s->out))
		return word_of("");
	return (struct word){ (const char *)s->out.data + s->out_pos, s->out.len - s->out_pos };
}

void source_on_written(struct source *s, size_t len)
{
	PRE(len <= s->out.len - s->out_pos);
	s->out_pos += len;
	if (s->out_pos < s->out.len - s->out_pos)
		return;
	buf_consume(&s->out, s->out_pos);
	s->out_pos = 0;
	/* Only a large batch or reply needs this much. */
	if (!s->out.len && s->out.cap > 4 * MIB && !buf_err(&s->out))
		buf_fini(&s->out);
}

void source_reply(struct source *s, uint32_t serial, int err, struct word result)
{
	mirror_message_put(&s->out, &(struct mirror_message){
					    .type = MIRROR_REPLY,
					    .kind = s->is_topicfs,
					    .serial = serial,
					    .number = err,
					    .text = err ? result : word_of(s->cluster_id),
					    .data = err ? word_of("") : result,
				    });
}

void source_on_registry(struct source *s, uint32_t serial, int err, struct word result)
{
	source_reply(s, serial, err, result);
}

void source_on_certificates(struct source *s, struct word list)
{
	mirror_message_put(&s->out, &(struct mirror_message){ .type = MIRROR_PULSE,
							      .text = word_of(s->pulse),
							      .data = list });
}

static void pulse(struct source *s)
{
	const char *why = source_nodes_failure(s, 0) ?: "";

	if (!source_is_due(s, s->pulse_ms) && !strcmp(why, s->pulse))
		return;
	s->pulse_ms = s->now_ms + MIRROR_PULSE_MS / 2;
	s->due_ms = MIN(s->due_ms, s->pulse_ms);
	/* Only a broker that has stopped reading leaves this much. */
	if (s->out.len - s->out_pos > 2 * MIRROR_DATA_MAX)
		return;
	sentence_refuse(s->pulse, "%s", why);
	mirror_message_put(&s->out, &(struct mirror_message){ .type = MIRROR_PULSE,
							      .text = word_of(s->pulse) });
}

/* ---- Input ---- */

static int start(struct source *s, const struct mirror_message *m)
{
	struct layout_broker b = { .id = -1 };
	struct word servers, item;
	uint16_t port;

	if (m->text.len > MIRROR_CLUSTER_ID_MAX)
		return -EPROTO;
	s->text = source_alloc(s, m->data.len);
	if (!s->text)
		return 0;
	if (m->data.len)
		memcpy(s->text, m->data.text, m->data.len);
	if (m->text.len)
		memcpy(s->cluster_id, m->text.text, m->text.len);
	s->is_pinned = m->text.len;
	link_settings_init(&s->settings);
	if (link_settings_apply(&s->settings, (struct word){ s->text, m->data.len }, s->invalid) ||
	    link_settings_check(&s->settings, s->invalid)) {
		s->err = *s->invalid ? 0 : -ENOMEM;
		return 0;
	}
	*s->invalid = 0;
	servers = s->settings.text[LINK_BOOTSTRAP_SERVERS];
	while (s->node_cnt < NODE_MAX - LAYOUT_BROKERS_MAX && name_filter_next(&servers, &item)) {
		if (!link_split_address(item, &b.host, &port))
			continue;
		b.port = port;
		source_node_put(s, &b);
	}
	return 0;
}

int source_on_message(struct source *s, int64_t now_ms, const struct mirror_message *m)
{
	s->due_ms = s->now_ms = now_ms;
	if (s->err)
		return 0;
	if ((m->type == MIRROR_START) == (s->text != NULL))
		return -EPROTO;
	switch (m->type) {
	case MIRROR_START:
		return start(s, m);
	case MIRROR_PULL:
		return source_pull_start(s, m);
	case MIRROR_DROP:
		source_pull_drop(s, m->slot);
		return 0;
	case MIRROR_CREDIT:
		if (m->end < INT32_MIN)
			return -EPROTO;
		s->credit += MIN(m->end, CONVERT_NUMBER_MAX - MAX(s->credit, (int64_t)0));
		s->credit = MAX(s->credit, -CONVERT_NUMBER_MAX);
		return 0;
	case MIRROR_QUERY:
		return source_query_start(s, m);
	case MIRROR_SKIP:
	case MIRROR_BATCH:
	case MIRROR_COMPRESSED:
	case MIRROR_STATE:
	case MIRROR_FETCHED:
	case MIRROR_REPLY:
	case MIRROR_PULSE:
	case MIRROR_TYPE_CNT:
		break;
	}
	return -EPROTO;
}

/* ---- The step ---- */

bool source_is_due(struct source *s, int64_t at_ms)
{
	if (at_ms > s->now_ms)
		s->due_ms = MIN(s->due_ms, at_ms);
	return at_ms <= s->now_ms;
}

int source_step(struct source *s, int64_t now_ms)
{
	s->now_ms = now_ms;
	s->due_ms = INT64_MAX;
	if (!s->text || s->err)
		return s->err;
	s->has_held_fetch = false;
	source_nodes_step(s);
	source_pulls_step(s);
	source_queries_step(s);
	/* This comes last, because it fills the output. */
	source_deliveries_step(s);
	pulse(s);
	source_check(s, &s->out);
	return s->err;
}

int64_t source_due_ms(const struct source *s)
{
	return s->err || source_deliveries_can_step(s) ? s->now_ms : s->due_ms;
}
