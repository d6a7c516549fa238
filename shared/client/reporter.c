#include "shared/client/reporter.h"

#include "lib/base/clock.h"
#include "lib/io/thread.h"
#include "shared/client/mount_impl.h"

#include <errno.h>
#include <linux/tcp.h>
#include <netinet/in.h>
#include <poll.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <unistd.h>

#define RETRY_MS 1000
/* A broker that has rejected the hello is asked again after this many retries. */
#define REJECTED_RETRIES 5U
/* An exiting gateway waits this long for the broker to take its last report. */
#define GOODBYE_MS 2000

/* Like the log, this is global, because events occur in every part of a gateway. */
static struct {
	const struct mount *mount;
	atomic_bool has_reported;
	_Atomic int64_t status_ms; /* when this connection received its last status; 0: never */
	pthread_mutex_t lock;	   /* guards the rest */
	struct gateway_report report;
	struct {
		reporter_callback *call;
		void *ctx;
	} subscribers[2];
	unsigned subscriber_cnt;
} self = { .lock = PTHREAD_MUTEX_INITIALIZER };

/* ---- The next report ---- */

void reporter_count(enum gateway_event event, const char *fmt, ...)
{
	struct gateway_events *e = &self.report.events[event];
	va_list args;

	va_start(args, fmt);
	pthread_mutex_lock(&self.lock);
	e->cnt += e->cnt < UINT32_MAX;
	vsnprintf(e->last, sizeof(e->last), fmt, args);
	pthread_mutex_unlock(&self.lock);
	va_end(args);
}

void reporter_count_handshake(int fd, const char *peer, const char *why)
{
	struct tcp_info info = { 0 };
	socklen_t len = sizeof(info);

	/* The kernel counts the FIN as one byte. */
	if (getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &len) || info.tcpi_bytes_received > 1)
		reporter_count(GATEWAY_TLS_FAILED, "from %s: %s", peer, why);
}

void reporter_set_oidc(const char *failure)
{
	if (*failure)
		reporter_count(GATEWAY_OIDC_FAILED, "to %s", failure);
	pthread_mutex_lock(&self.lock);
	snprintf(self.report.oidc_failure, sizeof(self.report.oidc_failure), "%s", failure);
	pthread_mutex_unlock(&self.lock);
}

void reporter_set_mismatch(const char *text)
{
	pthread_mutex_lock(&self.lock);
	snprintf(self.report.mismatch, sizeof(self.report.mismatch), "%s", text);
	pthread_mutex_unlock(&self.lock);
}

void reporter_set_stalled(bool is_stalled)
{
	pthread_mutex_lock(&self.lock);
	self.report.is_stalled = is_stalled;
	pthread_mutex_unlock(&self.lock);
}

void reporter_set_certs(const struct cert_list *certs)
{
	pthread_mutex_lock(&self.lock);
	self.report.certs = *certs;
	pthread_mutex_unlock(&self.lock);
}

/* The events are lost if the broker exits before it has read the frame. */
static void take_report(struct buf *out)
{
	size_t start = socket_frame_begin(out);

	pthread_mutex_lock(&self.lock);
	gateway_report_encode(&self.report, out);
	memset(self.report.events, 0, sizeof(self.report.events));
	pthread_mutex_unlock(&self.lock);
	socket_frame_end(out, start);
}

/* ---- The connection ---- */

/* Fails with -ENOTCONN, or with the error of the broker's welcome. */
static int connect_to_broker(void)
{
	struct mount_call c = { .mount = self.mount };
	int fd = mount_dial(&c, (struct socket_hello){ .service = SOCKET_REPORTS });

	return fd < 0 && !*c.message ? -ENOTCONN : fd;
}

static void publish(const struct gateway_status *status, bool is_live)
{
	pthread_mutex_lock(&self.lock);
	for (unsigned i = 0; i < self.subscriber_cnt; i++)
		self.subscribers[i].call(self.subscribers[i].ctx, status, is_live);
	pthread_mutex_unlock(&self.lock);
}

int64_t reporter_silence_ms(void)
{
	int64_t status_ms = self.status_ms;

	return status_ms ? clock_read_ms(CLOCK_MONOTONIC) - status_ms : 0;
}

static void converse(int fd)
{
	struct gateway_status status;
	struct buf frame = { 0 };

	for (;;) {
		buf_reset(&frame);
		take_report(&frame);
		self.has_reported = true;
		if (mount_exchange_frame(fd, &frame) ||
		    gateway_status_decode(frame.data, frame.len, &status))
			break;
		self.status_ms = clock_read_ms(CLOCK_MONOTONIC);
		publish(&status, true);
	}
	self.status_ms = 0;
	buf_fini(&frame);
	close(fd);
}

/* Only the Kafka gateway needs cluster/controller. */
static void publish_from_file(void)
{
	struct gateway_status status = { 0 };
	struct refusal ignored = { 0 };
	struct buf text = { 0 };

	if (self.report.kind == GATEWAY_KAFKA &&
	    mount_read(self.mount, &text, &ignored, "cluster/controller"))
		status.controller = word_of_buf(&text);
	publish(&status, false);
	buf_fini(&text);
}

static void *run(void *arg)
{
	bool has_warned = false;

	for (;;) {
		int fd = connect_to_broker();

		if (fd >= 0)
			converse(fd);
		if (fd == -EACCES && !has_warned)
			fprintf(stderr,
				"topicfs %s: the broker accepts no reports from this user, so "
				"health omits this gateway\n",
				self.report.kind == GATEWAY_KAFKA ? "kafka" : "http");
		has_warned |= fd == -EACCES;
		for (unsigned i = fd >= 0 || fd == -ENOTCONN ? 1 : REJECTED_RETRIES; i; i--) {
			publish_from_file();
			poll(NULL, 0, fd >= 0 ? REPORT_GAP_MS : RETRY_MS);
		}
	}
	return NULL;
}

void reporter_subscribe(reporter_callback *call, void *ctx)
{
	PRE(self.subscriber_cnt < ARRAY_CNT(self.subscribers));
	self.subscribers[self.subscriber_cnt].call = call;
	self.subscribers[self.subscriber_cnt++].ctx = ctx;
}

bool reporter_start(enum gateway_kind kind, uint16_t port, const struct mount *m)
{
	pthread_t thread;

	self.mount = m;
	self.report.kind = kind;
	self.report.port = port;
	/* Gateways in different containers can have the same process ID. */
	self.report.instance =
		(uint64_t)clock_read_ms(CLOCK_MONOTONIC) << 38 | (uint64_t)getpid() << 16 | port;
	return !thread_start(&thread, run, NULL) && !pthread_detach(thread);
}

/* This uses a new connection, on which the broker does not delay the report. */
static void *send_last_report(void *arg)
{
	struct buf frame = { 0 };
	int fd = connect_to_broker();

	if (fd < 0)
		return NULL;
	take_report(&frame);
	mount_exchange_frame(fd, &frame);
	buf_fini(&frame);
	close(fd);
	return NULL;
}

void reporter_stop(void)
{
	struct timespec limit;
	pthread_t thread;

	pthread_mutex_lock(&self.lock);
	self.subscriber_cnt = 0;
	self.report.is_ending = true;
	pthread_mutex_unlock(&self.lock);
	if (!self.has_reported || thread_start(&thread, send_last_report, NULL))
		return;
	limit = timespec_of_ms(clock_read_ms(CLOCK_REALTIME) + GOODBYE_MS);
	if (pthread_timedjoin_np(thread, NULL, &limit))
		pthread_detach(thread);
}
