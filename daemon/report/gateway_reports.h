/* The broker's side of lib/protocol/report.h. It passes the gateways' reports on to `errors`,
 * `metrics` and `health`. The problems in a report clear when its gateway disconnects. */
#ifndef TOPICFS_DAEMON_REPORT_GATEWAY_REPORTS_H
#define TOPICFS_DAEMON_REPORT_GATEWAY_REPORTS_H

#include "daemon/core/health.h"
#include "daemon/core/host.h"
#include "lib/protocol/report.h"
#include "lib/protocol/stream.h"

struct gateway_reports;

/* Renders a status file. */
typedef int gateway_reports_text(struct read_ctx *rc, struct host *host, enum be_text what,
				 struct be_topic *t, struct buf *out);

/* Offers the service. Returns NULL if there is no memory. */
struct gateway_reports *gateway_reports_new(struct host *host, struct streams *streams,
					    gateway_reports_text *text);
/* Accepts NULL. The streams must have been freed. */
void gateway_reports_free(struct gateway_reports *all);
/* Sends the statuses and writes the lines in `errors` that are due. Call it in each round. */
void gateway_reports_step(struct gateway_reports *all);
/* These two include the gateways' certificates. The metrics also have those of the broker. */
void gateway_reports_metrics(const struct gateway_reports *all, struct buf *out);
void gateway_reports_health(const struct gateway_reports *all, struct health *h);

#endif
