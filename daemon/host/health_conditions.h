/*
 * The table of the conditions that `health` reports: X(ID, name, level, what to do).
 *
 * A name never changes. Within a level, `health` prints the conditions in the order of this table,
 * so a cause belongs above its effects. The numbers are neither stored nor sent.
 *
 * tests/mount/operations/health_table.py checks that each name has a row in troubleshooting.md, a
 * rule in examples/prometheus-alerts.yml, and a test that sees it appear and clear.
 */
#ifndef TOPICFS_DAEMON_HEALTH_CONDITIONS_H
#define TOPICFS_DAEMON_HEALTH_CONDITIONS_H

/* clang-format off */
#define HEALTH_OF_BROKERS(X) \
	X(DISK_FULL, "disk-full", CRITICAL, \
	  "enlarge the disk, or delete records with retention.bytes in a topic's config") \

#define HEALTH_OF_GATEWAYS(X) \
	/* Gateways and certificates. */ \

#define HEALTH_OF_GROUPS(X) \
	/* Groups and queues. */ \

#define HEALTH_CONDITIONS(X) HEALTH_OF_BROKERS(X) HEALTH_OF_GATEWAYS(X) HEALTH_OF_GROUPS(X)
/* clang-format on */

#endif
