#include "daemon/broker/shared_settings.h"

#include "lib/base/time/backoff.h"

#include <errno.h>
#include <stdio.h>

/* ---- Reporting ---- */

static void retry_later(struct shared_settings *s)
{
	timer_arm(&s->host->timers, &s->retry, s->host->mono_us / 1000 + BACKOFF_LONG_MS);
}

static bool is_tiering_unset(const struct host *host)
{
	return host->options->config.remote_storage && !host_is_mount(host) &&
	       !host->options->bucket &&
	       !(metadata_find_overrides(host_metadata(host), 0)->set >> OVERRIDE_REMOTE_STORAGE &
		 1);
}

static void on_reported(struct completion *token, int err, const struct be_why *why)
{
	struct shared_settings *s = CONTAINER_OF(token, struct shared_settings, reported);

	s->is_reporting = false;
	if (err || is_tiering_unset(s->host))
		retry_later(s);
}

/* A static remote.storage.enable=true becomes a dynamic setting. A broker that later starts with an
 * outdated file then cannot turn the backup off, and a restored cluster keeps it on. */
static void seed_tiering(struct shared_settings *s)
{
	struct metadata_cmd cmd = { .kind = METADATA_OVERRIDES,
				    .override_mask = 1ULL << OVERRIDE_REMOTE_STORAGE,
				    .overrides = { .set = 1ULL << OVERRIDE_REMOTE_STORAGE,
						   .values[OVERRIDE_REMOTE_STORAGE] = true } };
	struct be_why why = { 0 };

	if (s->is_reporting || !is_tiering_unset(s->host))
		return;
	s->is_reporting = host_propose(s->host, &cmd, &s->reported, &why) == -EINPROGRESS;
	snprintf(s->tiering_failure, sizeof(s->tiering_failure), "%.*s", SENTENCE_MAX - 1,
		 why.text);
	if (!s->is_reporting)
		retry_later(s);
}

static void report_static(struct shared_settings *s)
{
	struct host *host = s->host;
	struct metadata_cmd cmd = { .kind = METADATA_STATIC_SETTINGS, .node = host->options->node };
	const struct metadata_broker *self = metadata_find_broker(host_metadata(host), cmd.node);

	if (s->is_reporting || !host->cluster || !self || self->duty > DUTY_DRAINS)
		return;
	config_shared(&host->options->config, &cmd.overrides);
	if (!overrides_differences(&cmd.overrides, &self->static_settings))
		return;
	s->is_reporting = host_propose(host, &cmd, &s->reported, NULL) == -EINPROGRESS;
	if (!s->is_reporting)
		retry_later(s);
}

void shared_settings_report(struct shared_settings *s)
{
	report_static(s);
	seed_tiering(s);
}

static void on_retry(struct timer *timer)
{
	shared_settings_report(CONTAINER_OF(timer, struct shared_settings, retry));
}

void shared_settings_init(struct shared_settings *s, struct host *host)
{
	*s = (struct shared_settings){ .host = host,
				       .retry.fire = on_retry,
				       .reported.done = on_reported };
}

void shared_settings_fini(struct shared_settings *s)
{
	timer_cancel(&s->retry);
}

/* ---- The values in effect ---- */

void shared_settings_apply(const struct host *host, bool is_dynamic, struct config *c)
{
	const struct metadata *md = host_metadata(host);
	struct broker_overrides own, shared, present;

	if (!host->cluster)
		return;
	c->sync = metadata_syncs_by_default(md);
	config_shared(&host->options->config, &own);
	/* A client-only mount can restrict its own callers, but it stores no records. */
	for (unsigned i = 0; host_is_mount(host) && i < OVERRIDE_CNT; i++)
		if (override_setting(i).safer != SAFER_LOWER)
			own.set &= ~(1ULL << i);
	metadata_shared_settings(md, host->options->node, &own, is_dynamic, &shared);
	config_shared(c, &present);
	shared.set = overrides_differences(&shared, &present) & ~(1ULL << OVERRIDE_SYNC);
	config_override(c, &shared);
}

/* Appends NAME=VALUE, with the name of the setting if `name` is NULL. */
static void put_value(const struct broker_overrides *o, unsigned idx, const char *name,
		      struct buf *out)
{
	struct setting s = override_setting(idx);

	s.name = name ?: s.name;
	setting_print(&s, o->values[idx], NULL, out);
	out->len -= !buf_err(out); /* the newline */
}

void shared_settings_log(const struct host *host, const struct config *before)
{
	struct broker_overrides from, to;
	struct buf text = { 0 };
	uint64_t changed;

	config_shared(before, &from);
	config_shared(&host->config, &to);
	changed = overrides_differences(&to, &from);
	for (unsigned i = 0; i < OVERRIDE_CNT; i++) {
		if (!(changed >> i & 1))
			continue;
		buf_put_str(&text, text.len ? ", " : "");
		put_value(&to, i, NULL, &text);
		put_value(&from, i, " previous", &text);
	}
	if (text.len && !buf_err(&text))
		LOG_AT(LOG_INFO, "cluster/settings", 0, "now in effect: %.*s", (int)text.len,
		       (const char *)text.data);
	buf_fini(&text);
}

void shared_settings_health(const struct shared_settings *s, struct health *h)
{
	const struct host *host = s->host;
	const struct metadata *md = host_metadata(host);
	const struct broker_overrides *dynamic = metadata_find_overrides(md, host->options->node);
	struct broker_overrides own, actual;
	uint64_t given = config_shared(&host->options->config, &own), ignored;
	struct buf text = { 0 };

	if (!host->ready || host->options->bucket)
		return;
	if (is_tiering_unset(host) && *s->tiering_failure) {
		health_report(h, HEALTH_SETTING_IGNORED, HEALTH_SELF, 0,
			      "its remote.storage.enable=true is not in effect: %s",
			      s->tiering_failure);
		return;
	}
	config_shared(&host->config, &actual);
	ignored = overrides_differences(&own, &actual);
	/* A dynamic setting is meant to replace a default. */
	ignored &= given | (host_is_mount(host) ? 0
						: ~(metadata_find_overrides(md, 0)->set |
						    (dynamic ? dynamic->set : 0)));
	for (unsigned i = 0; i < OVERRIDE_CNT; i++) {
		if (!(ignored >> i & 1))
			continue;
		buf_put_str(&text, text.len ? ", " : "");
		put_value(&own, i, NULL, &text);
	}
	if (text.len && !buf_err(&text))
		health_report(h, HEALTH_SETTING_IGNORED, HEALTH_SELF, 0,
			      "another value is in effect instead of its %.*s", (int)text.len,
			      (const char *)text.data);
	buf_fini(&text);
}

void shared_settings_text(const struct host *host, struct buf *out)
{
	const struct metadata *md = host_metadata(host);
	const struct broker_overrides *dynamic = metadata_find_overrides(md, 0);
	const struct metadata_broker *b;
	struct broker_overrides actual;
	char name[32];

	config_shared(&host->config, &actual);
	for (unsigned i = 0; i < OVERRIDE_CNT; i++) {
		if (!(actual.set >> i & 1))
			continue;
		put_value(&actual, i, NULL, out);
		if (dynamic->set >> i & 1)
			put_value(dynamic, i, " dynamic", out);
		for (uint32_t k = 0; (b = metadata_broker_at(md, k)); k++) {
			snprintf(name, sizeof(name), " broker.%u", b->node);
			if (b->static_settings.set >> i & 1)
				put_value(&b->static_settings, i, name, out);
		}
		buf_put_u8(out, '\n');
	}
}
