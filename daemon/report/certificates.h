/* Reports the certificates that have expired or will soon, in `health` and `metrics`. */
#ifndef TOPICFS_DAEMON_REPORT_CERTIFICATES_H
#define TOPICFS_DAEMON_REPORT_CERTIFICATES_H

#include "daemon/core/health.h"
#include "daemon/core/host.h"
#include "lib/base/cert_list.h"

/* The object in `health` of this broker or mount, or of a process that belongs to it. */
struct owner_path {
	const struct acl_object *on; /* borrowed; as in struct health_object */
	char text[400];
};

/* The format gives the suffix after brokers/NODE or mounts/NAME. */
void owner_path_init(struct owner_path *p, const struct host *host, const char *fmt, ...)
	PRINTF_LIKE(3, 4);

/* Reports the problems in a list. `user` is a noun for the process that uses the certificates. */
void certificates_report(const struct host *host, const struct cert_list *list,
			 const struct owner_path *owner, const char *user, struct health *h);
/* Reports those of the broker or client-only mount, and of its links. */
void certificates_health(const struct host *host, struct health *h);
/* The last arguments are the first ends of the gateways' certificates, or INT64_MAX. */
void certificates_metrics(const struct host *host, int64_t kafka_end_s, int64_t http_end_s,
			  struct buf *out);

#endif
