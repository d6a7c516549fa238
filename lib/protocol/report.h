/*
 * The service SOCKET_REPORTS (socket.h). A gateway keeps one connection, on which it sends a
 * *report* and waits for the *status*, again and again. The broker sends the first status at once.
 * It holds back each later one until the metadata or the registered Kafka gateway changes, but for
 * at least REPORT_GAP_MS and at most REPORT_PERIOD_MS. That also limits the rate of reports.
 *
 * Numbers are little-endian, and texts are as in lib/base/cert_list.h. A decoder ignores bytes
 * after the last field, so a later version can append fields.
 *
 *   report: u8 kind, u16 port, four events (a u32 count and a text), the OIDC failure as a text,
 *           a list of certificates, u64 instance, u8 flags (1: is_ending, 2: is_stalled), the
 *           event GATEWAY_THIN_DROPPED, and the mismatch as a text
 *   status: u64 generation, and cluster/controller and cluster/brokers, each with a u32 length
 */
#ifndef TOPICFS_PROTOCOL_REPORT_H
#define TOPICFS_PROTOCOL_REPORT_H

#include "lib/base/cert_list.h"
#include "lib/base/word.h"

#define REPORT_GAP_MS 50
#define REPORT_PERIOD_MS 1000
#define REPORT_TEXT_LEN 256U

enum gateway_kind { GATEWAY_KAFKA, GATEWAY_HTTP, GATEWAY_KIND_CNT };
enum gateway_event {
	GATEWAY_LOGIN_FAILED,
	GATEWAY_TLS_FAILED,
	GATEWAY_REJECTED,
	GATEWAY_OIDC_FAILED,
	GATEWAY_THIN_DROPPED,
	GATEWAY_EVENT_CNT
};

struct gateway_events {
	uint32_t cnt;		    /* since the previous report */
	char last[REPORT_TEXT_LEN]; /* describes the last one */
};

struct gateway_report {
	enum gateway_kind kind;
	uint16_t port; /* of its first listener */
	struct gateway_events events[GATEWAY_EVENT_CNT];
	char oidc_failure[REPORT_TEXT_LEN]; /* why the provider is unavailable now, or "" */
	struct cert_list certs;
	char mismatch[REPORT_TEXT_LEN]; /* a certificate lacks an advertised host, or "" */
	uint64_t instance;		/* identifies the process; never 0 */
	bool is_ending;			/* it exits on request */
	bool is_stalled;		/* one of its event loops does not respond */
};

/* The texts are borrowed. */
struct gateway_status {
	uint64_t generation; /* of the metadata */
	struct word controller, brokers;
};

/* These handle the body of a frame. The decoders fail with -EBADMSG. */
void gateway_report_encode(const struct gateway_report *r, struct buf *out);
MUST_CHECK int gateway_report_decode(const void *data, size_t len, struct gateway_report *ret);
void gateway_status_encode(const struct gateway_status *s, struct buf *out);
MUST_CHECK int gateway_status_decode(const void *data, size_t len, struct gateway_status *ret);

#endif
