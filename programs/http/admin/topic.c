/* Endpoints that list, describe, create, configure and delete topics. */
#include "programs/http/calls.h"
#include "programs/http/publish/append.h"
#include "shared/client/text.h"

#include "lib/base/name.h"
#include "lib/base/word_parse.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* A topic's instance is the inode number of its directory, which is a hash of the topic ID. */
#define INSTANCE_DIGITS 16

/* ---- Listing and describing ---- */

/* The link of a mirror, or an empty word. A promotion releases the partitions one by one. */
static struct word link_of(const struct buf *status)
{
	struct word line, link = { .text = "" };

	for (size_t pos = 0; !link.len && text_line(status, &pos, &line);)
		link = text_status_value(line, "mirror");
	return link;
}

static void put_link(struct word link, struct buf *out)
{
	if (!link.len)
		return;
	buf_put_str(out, ",\"mirror\":");
	word_put(link, out);
}

/* EROFS usually means that too few replicas are in sync, and clients retry after its 503. */
void topic_classify_error(struct request *q)
{
	struct buf status = { 0 };
	struct refusal ignored;

	if (q->refusal.err == EROFS && q->refusal.status == 503 &&
	    mount_read(&q->http->mount, &status, &ignored, "topics/%s/status", q->name) &&
	    link_of(&status).len)
		q->refusal.status = 403;
	buf_fini(&status);
}

bool topic_bind_instance(struct request *q, uint64_t *instance)
{
	return *instance ? topic_is_instance(q, *instance)
			 : mount_topic_instance(&q->http->mount, q->name, instance, &q->refusal);
}

bool topic_is_instance(struct request *q, uint64_t instance)
{
	uint64_t current;

	if (!mount_topic_instance(&q->http->mount, q->name, &current, &q->refusal))
		return false;
	return current == instance ||
	       refuse(&q->refusal, ESTALE,
		      "topic \"%s\" has another topic_instance, so it was deleted and created "
		      "again; read the new topic from its start",
		      q->name);
}

bool topic_check_instance(struct request *q)
{
	const char *text = request_arg(q, "topic_instance");

	if (!text)
		return true;
	if (strspn(text, "0123456789abcdefABCDEF") != INSTANCE_DIGITS || text[INSTANCE_DIGITS])
		return refuse_http(&q->refusal, 400,
				   "topic_instance must be the %d hexadecimal digits from the "
				   "topic's description",
				   INSTANCE_DIGITS);
	return topic_is_instance(q, strtoull(text, NULL, 16));
}

static bool put_topic(struct request *q, const char *name, struct buf *out)
{
	const struct mount *m = &q->http->mount;
	struct buf config = { 0 }, status = { 0 };
	struct mount_attr attr;
	bool good;

	/* The instance is read before the offsets, so it is never newer than they are. */
	good = mount_read(m, &config, &q->refusal, "topics/%s/config", name) &&
	       mount_stat(m, &attr, &q->refusal, "topics/%s", name) &&
	       mount_read(m, &status, &q->refusal, "topics/%s/status", name);
	if (good) {
		buf_printf(out, "{\"topic\":\"%s\",\"num_partitions\":%llu", name,
			   (unsigned long long)word_uint(text_setting(&config, "num.partitions")));
		buf_printf(
			out, ",\"replication_factor\":%llu,\"partitions\":",
			(unsigned long long)word_uint(text_setting(&config, "replication.factor")));
		text_put_lines(&status, out);
		put_link(link_of(&status), out);
		buf_put_str(out, ",\"config\":");
		text_put_settings(&config, out);
		buf_printf(out, ",\"topic_instance\":\"%0*llx\"}\n", INSTANCE_DIGITS,
			   (unsigned long long)attr.inode);
	}
	buf_fini(&config);
	buf_fini(&status);
	return good;
}

bool call_topic_get(struct request *q, struct answer *a)
{
	return put_topic(q, q->name, &a->body);
}

static bool is_internal(struct word line, const char *name)
{
	if (text_status_value(line, "internal").len)
		return word_is(text_status_value(line, "internal"), "true");
	return topic_name_is_internal(name) || !strcmp(name, TRANSACTION_DATA_TOPIC) ||
	       !strcmp(name, PRODUCER_SHARDS_TOPIC);
}

/* `first` is the topic's first line. Checks the user's permission through `check`, unless that is
 * NULL. */
static void put_sum(const struct status_sum *s, struct word first, const struct mount *check,
		    struct buf *out)
{
	struct word topic = text_value(first, "topic");
	char name[TOPIC_NAME_MAX + 1];

	snprintf(name, sizeof(name), "%.*s", (int)topic.len, topic.text);
	if (!s->partitions || is_internal(first, name))
		return;
	buf_put_str(out, out->data[out->len - 1] == '[' ? "" : ",");
	buf_printf(out, "{\"topic\":\"%s\",\"num_partitions\":%llu", name,
		   (unsigned long long)s->partitions);
	buf_printf(out, ",\"replication_factor\":%llu,\"under_replicated\":%llu",
		   (unsigned long long)s->replicas, (unsigned long long)s->under_replicated);
	buf_printf(out, ",\"records\":%llu,\"appended\":%llu,\"bytes\":%llu",
		   (unsigned long long)s->records, (unsigned long long)s->appended,
		   (unsigned long long)s->bytes);
	if (check && mount_hides(check, "topics", word_of(name)))
		buf_put_str(out, ",\"denied\":true");
	if (s->is_compacted)
		buf_put_str(out, ",\"compacted\":true");
	if (s->offline)
		buf_printf(out, ",\"offline\":%llu", (unsigned long long)s->offline);
	if (s->stale)
		buf_printf(out, ",\"stale\":%llu", (unsigned long long)s->stale);
	if (s->is_tiered)
		buf_printf(out,
			   ",\"local_bytes\":%llu,\"remote_bytes\":%llu,\"upload_lag_bytes\":%llu",
			   (unsigned long long)s->local_bytes, (unsigned long long)s->remote_bytes,
			   (unsigned long long)s->upload_lag_bytes);
	put_link(text_status_value(first, "mirror"), out);
	buf_put_u8(out, '}');
}

bool call_topic_list(struct request *q, struct answer *a)
{
	struct word line, first = word_of("");
	struct status_sum sum = { 0 };
	struct buf text = { 0 }, *out = &a->body;
	const struct mount *check;
	bool is_checked;
	size_t pos = 0;

	if (!request_flag(q, "check_access", &is_checked))
		return false;
	check = is_checked ? &q->http->mount : NULL;
	if (!mount_read(&q->http->mount, &text, &q->refusal, "cluster/partitions")) {
		buf_fini(&text);
		return false;
	}
	buf_put_str(out, "{\"topics\":[");
	while (!buf_err(out) && text_line(&text, &pos, &line)) {
		if (word_compare(text_value(line, "topic"), text_value(first, "topic"))) {
			put_sum(&sum, first, check, out);
			sum = (struct status_sum){ 0 };
			first = line;
		}
		status_sum_add(&sum, line);
	}
	if (!buf_err(out))
		put_sum(&sum, first, check, out);
	buf_put_str(out, "]}\n");
	buf_fini(&text);
	return true;
}

/* ---- Changes ---- */

/* A parsed request: lines for the config file, and a name if a topic is being created. */
struct topic_request {
	struct buf name; /* NUL-terminated */
	struct buf config;
};

static void take_number(struct scan *s, const char *setting, struct buf *out)
{
	struct scan_value value;
	uint64_t number;

	if (!scan_value(s, &value) || value.type == SCAN_NULL)
		return;
	if (scan_uint(&value, UINT32_MAX, &number))
		buf_printf(out, "%s=%llu\n", setting, (unsigned long long)number);
	else
		scan_fail(s, "num_partitions and replication_factor must be positive integers");
}

/* The registry's API spells a slash in a subject as it is, and the mount as %2F. */
static void escape_subject(struct buf *config)
{
	struct buf escaped = { .err = buf_err(config) };
	struct word line;

	for (size_t pos = 0; text_line(config, &pos, &line); buf_put_u8(&escaped, '\n'))
		for (size_t i = 0; i < line.len; i++)
			if (line.text[i] == '/' && word_starts_with(line, "schema="))
				buf_put_str(&escaped, "%2F");
			else
				buf_put_u8(&escaped, (uint8_t)line.text[i]);
	buf_fini(config);
	*config = escaped;
}

static bool parse_request(struct request *q, struct topic_request *w, bool with_name)
{
	struct scan_value name;
	struct scan s;

	scan_init(&s, q->body.data, q->body.len);
	scan_open(&s, '{');
	while (scan_member(&s, &name)) {
		if (scan_is(&name, "config"))
			text_take_settings(&s, &w->config);
		else if (scan_is(&name, "num_partitions"))
			take_number(&s, "num.partitions", &w->config);
		else if (scan_is(&name, "replication_factor"))
			take_number(&s, "replication.factor", &w->config);
		else if (with_name && scan_is(&name, "name"))
			scan_text(&s, "name must be a string", &w->name);
		else
			return refuse_http(&q->refusal, 400,
					   "unknown field \"%.*s\"; expected one of "
					   "%snum_partitions, replication_factor, config",
					   (int)MIN(name.len, 50U), name.text,
					   with_name ? "name, " : "");
	}
	if (!scan_end(&s))
		return refuse_http(&q->refusal, 400, "invalid request body: %s", s.why);
	if (memchr(w->name.data ? (char *)w->name.data : "", 0, w->name.len))
		return refuse_http(&q->refusal, 400, "name must not contain a NUL character");
	buf_put_u8(&w->name, 0);
	escape_subject(&w->config);
	return !buf_err(&w->name) && !buf_err(&w->config)
		       ? true
		       : refuse(&q->refusal, ENOMEM, "not enough memory for the settings");
}

static void topic_request_fini(struct topic_request *w)
{
	buf_fini(&w->name);
	buf_fini(&w->config);
}

/* Creates the topic and its settings atomically with one line in cluster/control. Whitespace
 * separates the settings in that line. */
static bool create_topic(struct request *q, const char *name, const struct buf *config)
{
	struct buf line = { 0 };
	bool good = true;

	buf_printf(&line, "create %s ", name);
	buf_put(&line, config->data, config->len);
	for (size_t i = line.len - config->len; good && i < line.len; i++) {
		if (line.data[i] == '\n')
			line.data[i] = ' ';
		else if (strchr(" \t\r", line.data[i]))
			good = refuse_http(&q->refusal, 400,
					   "a setting that contains whitespace must be set with "
					   "PATCH after the topic is created");
	}
	buf_put_u8(&line, '\n');
	good = good && mount_write(&q->http->mount, &line, &q->refusal, "cluster/control");
	buf_fini(&line);
	return good;
}

bool call_topic_make(struct request *q, struct answer *a)
{
	struct topic_request w = { 0 };
	const char *name;
	bool good = parse_request(q, &w, true);

	name = (const char *)w.name.data;
	if (good && topic_name_check(name))
		good = refuse(&q->refusal, EINVAL,
			      "invalid topic name \"%.250s\"; use 1 to %d letters, digits, '.', "
			      "'_' or '-'",
			      name, TOPIC_NAME_MAX);
	good = good && create_topic(q, name, &w.config) &&
	       (put_topic(q, name, &a->body) || refusal_set_done(&q->refusal));
	a->status = 201;
	topic_request_fini(&w);
	return good;
}

bool call_topic_change(struct request *q, struct answer *a)
{
	struct topic_request w = { 0 };
	bool good = parse_request(q, &w, false);

	if (good && !w.config.len)
		good = refuse_http(&q->refusal, 400, "the request body contains no settings");
	good = good && cluster_put_condition(q, &w.config) &&
	       mount_write(&q->http->mount, &w.config, &q->refusal, "topics/%s/config", q->name);
	if (good)
		appenders_forget(q->http->appenders, q->name);
	good = good && (put_topic(q, q->name, &a->body) || refusal_set_done(&q->refusal));
	topic_request_fini(&w);
	return good;
}

bool call_topic_delete(struct request *q, struct answer *a)
{
	a->status = 204;
	return mount_rmdir(&q->http->mount, &q->refusal, "topics/%s", q->name);
}
