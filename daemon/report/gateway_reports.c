#include "daemon/report/gateway_reports.h"

#include "daemon/report/certificates.h"
#include "daemon/report/gateway_lives.h"
#include "lib/base/log.h"
#include "lib/base/metrics.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define SESSIONS_MAX GATEWAY_LIVES_MAX
/* The least time between two lines in `errors` about one kind of gateway and event. */
#define NOTE_GAP_MS 10000
/* `health` considers the events of the current window and the previous one. */
#define WINDOW_MS 60000
/* Thin clients leave a gateway that has been silent for this long. */
#define HUNG_MS 20000

static const char *const kind_labels[GATEWAY_KIND_CNT] = { "kafka", "http" };
static const char *const kind_names[GATEWAY_KIND_CNT] = { "Kafka gateway", "HTTP gateway" };

static const struct {
	const char *label, *noun;
	int err;
	enum health_condition condition;
	uint32_t threshold; /* this many recent events are a problem; 0: no number is */
} events[GATEWAY_EVENT_CNT] = {
	[GATEWAY_LOGIN_FAILED] = { "login", "failed logins", -EACCES, HEALTH_LOGINS_FAILING, 10 },
	[GATEWAY_TLS_FAILED] = { "tls", "failed TLS handshakes", -EPROTO, HEALTH_TLS_FAILING, 10 },
	[GATEWAY_REJECTED] = { "connection", "rejected connections", -ECONNREFUSED,
			       HEALTH_CONNECTIONS_REJECTED, 1 },
	[GATEWAY_OIDC_FAILED] = { "oidc", "failed requests for OIDC keys", -EHOSTUNREACH,
				  HEALTH_OIDC_UNAVAILABLE, 0 },
	[GATEWAY_THIN_DROPPED] = { "thin", "disconnected thin clients", -ECONNABORTED,
				   HEALTH_CONNECTIONS_REJECTED, 0 },
};

/* The events of one kind, from all gateways of one kind. */
struct event_total {
	uint64_t cnt, noted_cnt;
	int64_t note_due_ms;
	uint16_t port;
	char last[REPORT_TEXT_LEN];
};

struct gateway_reports {
	struct host *host;
	struct streams *streams;
	gateway_reports_text *text;
	struct list sessions;
	unsigned session_cnt;
	struct gateway_lives lives;
	bool has_notes; /* some events are not in `errors` yet */
	struct event_total totals[GATEWAY_KIND_CNT][GATEWAY_EVENT_CNT];
};

struct session {
	struct list link;
	struct gateway_reports *all;
	struct socket_stream *stream;
	bool has_report, is_waiting, is_hung;
	struct gateway_report report; /* the last one */
	uint64_t recent[GATEWAY_EVENT_CNT], older[GATEWAY_EVENT_CNT];
	int64_t window_end_ms;
	/* The time of the last status, and the state that it reflected. */
	int64_t sent_ms;
	uint64_t generation;
	char place[METADATA_STR_MAX + 1];
};

static struct session *session_at(const struct list *pos)
{
	return LIST_ENTRY(pos, struct session, link);
}

static struct gateway_life *session_life(const struct session *s)
{
	return gateway_lives_find(&s->all->lives, s->report.instance);
}

/* ---- Statuses ---- */

static void send_status(struct session *s)
{
	struct host *host = s->all->host;
	struct buf controller = { 0 }, brokers = { 0 }, frame = { 0 };

	s->is_waiting = false;
	s->sent_ms = host->mono_us / 1000;
	if (session_life(s) && !session_life(s)->owes_ms)
		session_life(s)->owes_ms = s->sent_ms;
	s->generation = metadata_generation(host_metadata(host));
	snprintf(s->place, sizeof(s->place), "%s", host->kafka.address);
	frame.err = s->all->text(READ_NOW, host, BE_TEXT_CONTROLLER, NULL, &controller)
			    ?: s->all->text(READ_NOW, host, BE_TEXT_BROKERS, NULL, &brokers);
	socket_frame_begin(&frame);
	gateway_status_encode(&(struct gateway_status){ s->generation,
							{ (char *)controller.data, controller.len },
							{ (char *)brokers.data, brokers.len } },
			      &frame);
	buf_fini(&controller);
	buf_fini(&brokers);
	stream_respond(s->stream, &frame);
	stream_pause(s->stream, false);
}

static int64_t status_due_ms(const struct session *s)
{
	const struct host *host = s->all->host;
	bool has_changed = s->generation != metadata_generation(host_metadata(host)) ||
			   strcmp(s->place, host->kafka.address) != 0;

	return s->sent_ms + (has_changed ? REPORT_GAP_MS : REPORT_PERIOD_MS);
}

/* ---- Reports ---- */

/* The other commands of gateways, in cluster/control, need the same permission. */
static bool may_report(const struct gateway_reports *all, const struct socket_stream *stream)
{
	return host_allows_cluster(all->host, &stream->who, ACL_CLUSTER_ACTION);
}

static int on_open(void *ctx, struct socket_stream *stream, const struct socket_hello *hello)
{
	struct gateway_reports *all = ctx;
	struct session *s;

	if (!may_report(all, stream))
		return -EACCES;
	if (all->session_cnt == SESSIONS_MAX)
		return -EMFILE;
	s = calloc(1, sizeof(*s));
	if (!s)
		return -ENOMEM;
	s->all = all;
	s->stream = stream;
	stream->session = s;
	list_put(&all->sessions, &s->link);
	all->session_cnt++;
	return 0;
}

static void count_events(struct session *s)
{
	int64_t now_ms = s->all->host->mono_us / 1000;

	if (now_ms >= s->window_end_ms) {
		memcpy(s->older, s->recent, sizeof(s->older));
		memset(s->recent, 0, sizeof(s->recent));
		s->window_end_ms = now_ms + WINDOW_MS;
	}
	for (unsigned i = 0; i < GATEWAY_EVENT_CNT; i++) {
		const struct gateway_events *e = &s->report.events[i];
		struct event_total *total = &s->all->totals[s->report.kind][i];

		if (!e->cnt)
			continue;
		s->recent[i] += e->cnt;
		s->all->has_notes = true;
		total->cnt += e->cnt;
		total->port = s->report.port;
		memcpy(total->last, e->last, sizeof(total->last));
	}
}

static void on_request(struct socket_stream *stream, const uint8_t *data, size_t len)
{
	struct session *s = stream->session;

	if (!may_report(s->all, stream) || gateway_report_decode(data, len, &s->report)) {
		/* The gateway may keep running without its reports. */
		if (session_life(s))
			*session_life(s) = (struct gateway_life){ 0 };
		stream_hang_up(stream);
		return;
	}
	gateway_lives_on_report(&s->all->lives, &s->report);
	count_events(s);
	s->is_waiting = true;
	s->is_hung = false;
	stream_pause(stream, true);
	if (!s->has_report)
		send_status(s);
	s->has_report = true;
}

static void on_drain(struct socket_stream *stream)
{
	struct session *s = stream->session;

	if (s->is_waiting)
		stream_withdraw(stream);
	s->is_waiting = false;
}

static void on_close(struct socket_stream *stream)
{
	struct session *s = stream->session;
	struct gateway_life *life = session_life(s);

	if (life) {
		life->is_connected = false;
		life->owes_ms = life->owes_ms ?: s->all->host->mono_us / 1000;
	}
	s->all->session_cnt--;
	list_remove(&s->link);
	free(s);
}

/* Only root sees these lines, because they have the addresses of clients. Returns whether the line
 * has to wait. */
static bool note_events(struct gateway_reports *all, enum gateway_kind kind,
			enum gateway_event event)
{
	struct event_total *total = &all->totals[kind][event];
	struct host *host = all->host;
	char text[2 * REPORT_TEXT_LEN];

	if (total->cnt == total->noted_cnt)
		return false;
	if (!timers_is_due(&host->timers, total->note_due_ms))
		return true;
	snprintf(text, sizeof(text), "%s on port %u: %s: %" PRIu64 ", the last %s",
		 kind_names[kind], total->port, events[event].noun, total->cnt - total->noted_cnt,
		 total->last);
	host->ops->note(host, events[event].err, 0, "cluster/socket", text);
	total->noted_cnt = total->cnt;
	total->note_due_ms = host->mono_us / 1000 + NOTE_GAP_MS;
	return false;
}

/* A hung gateway cannot close the files of the thin clients that have left it, so they would keep
 * their partitions, leases and transactions. A client that is disconnected by mistake reconnects,
 * as happens if several gateways are outside the broker's PID namespace. */
static void release_thin_clients(struct session *s)
{
	struct host *host = s->all->host;
	char text[REPORT_TEXT_LEN];
	unsigned cnt;

	if (!s->has_report || s->report.kind != GATEWAY_HTTP || s->is_waiting || s->is_hung ||
	    !timers_is_due(&host->timers, s->sent_ms + HUNG_MS))
		return;
	s->is_hung = true;
	cnt = streams_abort(s->all->streams, SOCKET_THIN, s->stream->pid);
	if (!cnt)
		return;
	snprintf(
		text, sizeof(text),
		"the HTTP gateway on port %u does not respond; closed %u files of its thin clients",
		s->report.port, cnt);
	LOG_AT(LOG_WARN, "broker", 0, "%s", text);
	host->ops->note(host, -ECONNABORTED, 0, "cluster/socket", text);
}

void gateway_reports_step(struct gateway_reports *all)
{
	LIST_FOREACH(pos, &all->sessions) {
		struct session *s = session_at(pos);

		if (s->is_waiting && timers_is_due(&all->host->timers, status_due_ms(s)))
			send_status(s);
		release_thin_clients(s);
	}
	if (!all->has_notes)
		return;
	all->has_notes = false;
	for (enum gateway_kind kind = 0; kind < GATEWAY_KIND_CNT; kind++)
		for (enum gateway_event event = 0; event < GATEWAY_EVENT_CNT; event++)
			all->has_notes |= note_events(all, kind, event);
}

/* ---- Metrics and problems ---- */

static int64_t first_expiry(const struct gateway_reports *all, enum gateway_kind kind)
{
	int64_t end_s = INT64_MAX;

	LIST_FOREACH(pos, &all->sessions) {
		const struct gateway_report *r = &session_at(pos)->report;

		if (r->kind == kind && r->certs.cnt)
			end_s = MIN(end_s, r->certs.v->end_s);
	}
	return end_s;
}

void gateway_reports_metrics(const struct gateway_reports *all, struct buf *out)
{
	unsigned cnts[GATEWAY_KIND_CNT] = { 0 };

	LIST_FOREACH(pos, &all->sessions)
		cnts[session_at(pos)->report.kind] += session_at(pos)->has_report;
	metrics_family(out, "topicfs_gateways", "gauge", "",
		       "Gateways that report to this broker.");
	for (unsigned kind = 0; kind < GATEWAY_KIND_CNT; kind++)
		buf_printf(out, "topicfs_gateways{gateway=\"%s\"} %u\n", kind_labels[kind],
			   cnts[kind]);
	metrics_family(out, "topicfs_gateway_failures", "counter", "",
		       "Failed logins, TLS handshakes, connections, requests for OIDC keys "
		       "and thin clients.");
	for (unsigned kind = 0; kind < GATEWAY_KIND_CNT; kind++)
		for (unsigned i = 0; i < GATEWAY_EVENT_CNT; i++)
			buf_printf(out,
				   "topicfs_gateway_failures_total{gateway=\"%s\",of=\"%s\"} "
				   "%" PRIu64 "\n",
				   kind_labels[kind], events[i].label, all->totals[kind][i].cnt);
	certificates_metrics(all->host, first_expiry(all, GATEWAY_KAFKA),
			     first_expiry(all, GATEWAY_HTTP), out);
}

static void report_problems(const struct session *s, struct health *h)
{
	const struct gateway_report *r = &s->report;
	const char *name = kind_names[r->kind];
	struct owner_path path;

	owner_path_init(&path, s->all->host, "/%s:%u", kind_labels[r->kind], r->port);
	for (unsigned i = 0; i < GATEWAY_EVENT_CNT; i++) {
		uint64_t cnt = s->recent[i] + s->older[i];

		if (events[i].threshold && cnt >= events[i].threshold)
			health_report(h, events[i].condition, HEALTH_AT(path.text), 0,
				      "%s at the %s in the last two minutes: %s", events[i].noun,
				      name, health_count(cnt).text);
	}
	if (*r->oidc_failure)
		health_report(h, HEALTH_OIDC_UNAVAILABLE, HEALTH_AT(path.text), 0,
			      "the %s cannot fetch the keys of the OIDC provider: %s", name,
			      r->oidc_failure);
	if (*r->mismatch)
		health_report(h, HEALTH_CERTIFICATE_MISMATCH, HEALTH_AT(path.text), 0,
			      "at the %s, %s", name, r->mismatch);
	certificates_report(s->all->host, &r->certs, &path, name, h);
}

static void check_life(const struct host *host, const struct gateway_life *l, struct health *h)
{
	int64_t now_ms = host->mono_us / 1000;
	struct owner_path path;

	if (!gateway_life_is_overdue(l, now_ms))
		return;
	owner_path_init(&path, host, "/%s:%u", kind_labels[l->kind], l->port);
	health_report(h, HEALTH_GATEWAY_DOWN, HEALTH_AT(path.text),
		      host->now_ms - (now_ms - l->owes_ms), "the %s on port %u %s",
		      kind_names[l->kind], l->port,
		      l->is_connected ? "hangs or is suspended" : "has exited unexpectedly");
}

void gateway_reports_health(const struct gateway_reports *all, struct health *h)
{
	LIST_FOREACH(pos, &all->sessions)
		report_problems(session_at(pos), h);
	for (unsigned i = 0; i < GATEWAY_LIVES_MAX; i++)
		check_life(all->host, &all->lives.v[i], h);
}

struct gateway_reports *gateway_reports_new(struct host *host, struct streams *streams,
					    gateway_reports_text *text)
{
	struct gateway_reports *all = calloc(1, sizeof(*all));

	if (!all)
		return NULL;
	all->host = host;
	all->streams = streams;
	all->text = text;
	list_init(&all->sessions);
	streams->services[SOCKET_REPORTS] = (struct stream_service){ .ctx = all,
								     .open = on_open,
								     .request = on_request,
								     .drain = on_drain,
								     .close = on_close };
	return all;
}

void gateway_reports_free(struct gateway_reports *all)
{
	free(all);
}
