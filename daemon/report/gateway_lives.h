/*
 * Remembers the gateways that have reported to this process, so that `health` can name one that
 * has died or hangs. A gateway that announces its shutdown is not reported.
 */
#ifndef TOPICFS_DAEMON_REPORT_GATEWAY_LIVES_H
#define TOPICFS_DAEMON_REPORT_GATEWAY_LIVES_H

#include "lib/protocol/report.h"

#define GATEWAY_LIVES_MAX 64U

struct gateway_life {
	uint64_t instance; /* 0: the entry is unused */
	enum gateway_kind kind;
	uint16_t port;
	bool is_connected, has_ended;
	int64_t owes_ms; /* monotonic; since when it owes a report without a stall, or 0 */
};

/* Zero-initialize it. */
struct gateway_lives {
	struct gateway_life v[GATEWAY_LIVES_MAX];
};

/* Returns NULL for an unknown gateway, and for the instance 0. */
struct gateway_life *gateway_lives_find(struct gateway_lives *all, uint64_t instance);
void gateway_lives_on_report(struct gateway_lives *all, const struct gateway_report *r);
bool gateway_life_is_overdue(const struct gateway_life *l, int64_t now_ms);

#endif
