/*
 * The conditions of `health` that concern this broker's process, disk and replicas.
 */
#include "daemon/broker/broker_problems.h"

void broker_problems(struct broker *b, struct health *h)
{
	struct store_stats st;

	store_stats(b->host.store, &st);
	if (st.full)
		health_report(h, HEALTH_DISK_FULL, HEALTH_SELF, 0,
			      "writes fail because only %s is free, and the reserve is %s",
			      health_size(st.free_bytes).text, health_size(st.reserve_bytes).text);
}
