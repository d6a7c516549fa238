/* Endpoints for the state of the cluster: its brokers, operations, errors, metrics and health. */
#include "lib/base/revision.h"
#include "programs/http/calls.h"
#include "shared/client/liveness.h"
#include "shared/client/text.h"

#define ERRORS_DEFAULT 50U
#define ERRORS_MAX 1000U

bool call_cluster(struct request *q, struct answer *a)
{
	static const char *const files[] = { "brokers", "controller", "partitions" };
	struct buf text = { 0 };
	bool good = true;

	for (size_t i = 0; good && i < ARRAY_CNT(files); i++) {
		buf_reset(&text);
		good = mount_read(&q->http->mount, &text, &q->refusal, "cluster/%s", files[i]);
		buf_printf(&a->body, "%s\"%s\":", i ? "," : "{", files[i]);
		/* There is only one controller, so it is an object instead of an array. */
		if (i == 1)
			text_put_words(text_first_line(&text), &a->body);
		else
			text_put_lines(&text, &a->body);
	}
	buf_put_str(&a->body, "}\n");
	buf_fini(&text);
	return good;
}

bool call_controller(struct request *q, struct answer *a)
{
	struct buf text = { 0 };
	bool good = mount_read(&q->http->mount, &text, &q->refusal, "cluster/controller");

	text_put_words(text_first_line(&text), &a->body);
	buf_put_u8(&a->body, '\n');
	buf_fini(&text);
	return good;
}

bool cluster_put_condition(struct request *q, struct buf *lines)
{
	uint64_t revision;

	if (!request_number(q, "if_revision", 1, INT64_MAX, 0, &revision))
		return false;
	if (revision)
		buf_printf(lines, REVISION_PREFIX "%llu\n", (unsigned long long)revision);
	return true;
}

bool call_stats(struct request *q, struct answer *a)
{
	struct buf text = { 0 };
	bool good = mount_read(&q->http->mount, &text, &q->refusal, "cluster/stats");

	buf_put_str(&a->body, "{\"stats\":");
	text_put_lines(&text, &a->body);
	buf_put_str(&a->body, "}\n");
	buf_fini(&text);
	return good;
}

bool call_backup(struct request *q, struct answer *a)
{
	struct buf text = { 0 };
	bool good = mount_read(&q->http->mount, &text, &q->refusal, "cluster/backup");

	buf_put_str(&a->body, "{\"backup\":");
	text_put_words(text_first_line(&text), &a->body);
	for (int is_missing = 0; is_missing <= 1; is_missing++) {
		const char *comma = "";
		struct word line;

		buf_printf(&a->body, ",\"%s\":[", is_missing ? "missing" : "topics");
		for (size_t pos = 0; text_line(&text, &pos, &line);) {
			if (!text_value(line, "topic").len ||
			    !text_value(line, is_missing ? "missing" : "state").len)
				continue;
			buf_put_str(&a->body, comma);
			text_put_words(line, &a->body);
			comma = ",";
		}
		buf_put_u8(&a->body, ']');
	}
	buf_put_str(&a->body, "}\n");
	buf_fini(&text);
	return good;
}

/* Returns the position at which the last max lines start. */
static size_t tail_of(const struct buf *text, uint64_t max)
{
	size_t pos = text->len;

	while (pos && max--) {
		const uint8_t *before = pos > 1 ? memrchr(text->data, '\n', pos - 1) : NULL;

		pos = before ? (size_t)(before - text->data) + 1 : 0;
	}
	return pos;
}

/* Responds with {"NAME":[...]} for the last `max` lines of a file. A line takes the first of the
 * shapes that it has, and is skipped if it has none. */
static bool respond_with_lines(struct request *q, struct answer *a, const char *path,
			       const char *name, const char *const *shapes, uint64_t max)
{
	struct buf text = { 0 };
	bool good = mount_read(&q->http->mount, &text, &q->refusal, "%s", path);
	struct word line;

	buf_printf(&a->body, "{\"%s\":[", name);
	for (size_t pos = tail_of(&text, max);
	     good && !buf_err(&a->body) && text_line(&text, &pos, &line);)
		for (const char *const *s = shapes; *s && !text_put_shaped(line, *s, &a->body);)
			s++;
	buf_put_str(&a->body, "]}\n");
	buf_fini(&text);
	return good;
}

bool call_operation_list(struct request *q, struct answer *a)
{
	static const char *const shapes[] = {
		"{type} {#broker}@{address} refused: {error}",
		"{type} {#broker}@{address}",
		"{type} {#done} of {#total} partitions",
		"{type} {#broker} {#done} of {#total} partitions",
		"{type} {topic} {#partition} {[replicas} {#done} of {#total}",
		NULL,
	};

	return respond_with_lines(q, a, "cluster/control", "operations", shapes, UINT64_MAX);
}

bool call_errors(struct request *q, struct answer *a)
{
	static const char *const shapes[] = {
		"{timestamp} {errno} uid={#uid} pid={#pid} tid={#tid} {path}: {detail}",
		/* The line was cut inside its path. */
		"{timestamp} {errno} uid={#uid} pid={#pid} tid={#tid} {path}{detail}",
		NULL,
	};
	uint64_t max;

	return request_number(q, "max_errors", 1, ERRORS_MAX, ERRORS_DEFAULT, &max) &&
	       respond_with_lines(q, a, "errors", "errors", shapes, max);
}

/* ---- Metrics ---- */

/* Converts a metadata line from OpenMetrics, which the mount uses, to the Prometheus text format.
 * OpenMetrics names a counter family without "_total". Prometheus uses the name of the samples. */
static void put_family(struct word line, struct word *kind, struct buf *out)
{
	struct word rest = line, mark, what, name;

	if (!text_word(&rest, &mark) || !text_word(&rest, &what) || !text_word(&rest, &name))
		return; /* # EOF */
	if (word_is(what, "UNIT"))
		return;
	if (word_is(what, "TYPE"))
		text_word(&rest, kind);
	buf_printf(out, "# %.*s %.*s%s", (int)what.len, what.text, (int)name.len, name.text,
		   word_is(*kind, "counter") ? "_total"
		   : word_is(*kind, "info")  ? "_info"
					     : "");
	if (!word_is(what, "TYPE"))
		buf_put(out, rest.text, rest.len);
	else if (word_is(*kind, "info"))
		buf_put_str(out, " gauge");
	else if (word_is(*kind, "unknown"))
		buf_put_str(out, " untyped");
	else
		buf_printf(out, " %.*s", (int)kind->len, kind->text);
	buf_put_u8(out, '\n');
}

bool call_metrics(struct request *q, struct answer *a)
{
	const char *accept = request_header(q, "Accept");
	struct word line, kind = { .text = "" };
	struct buf text = { 0 };
	size_t pos = 0;
	bool good;

	if (accept && strstr(accept, "application/openmetrics-text")) {
		a->type = "application/openmetrics-text; version=1.0.0; charset=utf-8";
		return mount_read(&q->http->mount, &a->body, &q->refusal, "metrics");
	}
	a->type = "text/plain; version=0.0.4; charset=utf-8";
	good = mount_read(&q->http->mount, &text, &q->refusal, "metrics");
	while (good && text_line(&text, &pos, &line)) {
		if (line.len && *line.text == '#') {
			put_family(line, &kind, &a->body);
		} else {
			buf_put(&a->body, line.text, line.len);
			buf_put_u8(&a->body, '\n');
		}
	}
	buf_fini(&text);
	return good;
}

/* ---- Health ---- */

bool call_problems(struct request *q, struct answer *a)
{
	static const char *const shapes[] = { "{level} {name} {object} since={since}: {detail}",
					      NULL };

	return respond_with_lines(q, a, "health", "problems", shapes, UINT64_MAX);
}

static bool check_broker(struct request *q, bool needs_replicas)
{
	struct buf text = { 0 };
	bool good = mount_read(&q->http->mount, &text, &q->refusal, "cluster/controller");
	const struct word line = text_first_line(&text);
	const unsigned long long lagging = word_uint(text_value(line, "lagging"));

	if (good && !word_uint(text_value(line, "id")))
		good = refuse_http(&q->refusal, 503,
				   "no quorum: the broker has no contact with a controller");
	else if (good && word_is(text_value(line, "state"), "rejoining"))
		good = refuse_http(&q->refusal, 503, "the broker is rejoining the quorum");
	else if (good && needs_replicas && lagging)
		good = refuse_http(&q->refusal, 503,
				   "the broker is out of sync for %llu partitions", lagging);
	buf_fini(&text);
	return good;
}

static bool put_ok(struct answer *a)
{
	buf_put_str(&a->body, "{\"status\":\"ok\"}\n");
	return true;
}

/* A broker that waits for its peers at startup has no socket or mount yet, and counts as alive. */
bool call_live(struct request *q, struct answer *a)
{
	if (liveness_is_hung(q->http->liveness))
		return refuse_http(&q->refusal, 503, "the broker has not responded for %d seconds",
				   LIVENESS_WAIT_S);
	return put_ok(a);
}

bool call_health(struct request *q, struct answer *a)
{
	return mount_answers(&q->http->mount, &q->refusal) && check_broker(q, false) && put_ok(a);
}

bool call_ready(struct request *q, struct answer *a)
{
	return mount_answers(&q->http->mount, &q->refusal) && check_broker(q, true) && put_ok(a);
}
