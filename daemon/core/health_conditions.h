/*
 * The table of the conditions that `health` reports: X(ID, name, level, what to do).
 *
 * A name never changes. Within a level, `health` prints the conditions in the order of this table,
 * so a cause belongs above its effects. The numbers are neither stored nor sent.
 *
 * tests/mount/operations/health_table.py checks that each name has a row in health.md, a
 * rule in examples/prometheus-alerts.yml, and a test that sees it appear and clear.
 */
#ifndef TOPICFS_DAEMON_HEALTH_CONDITIONS_H
#define TOPICFS_DAEMON_HEALTH_CONDITIONS_H

/* clang-format off */
#define HEALTH_OF_BROKERS(X) \
	X(DISK_FULL, "disk-full", CRITICAL, \
	  "enlarge the disk, or find the largest topics with 'grep retained_bytes metrics' on " \
	  "that broker and lower their retention.bytes") \
	X(INODES_EXHAUSTED, "inodes-exhausted", CRITICAL, \
	  "find the files with 'du --inodes' and delete some, or enlarge the file system") \
	X(DISK_STALLED, "disk-stalled", CRITICAL, \
	  "check the disk with dmesg") \
	X(BROKER_UNTRUSTED, "broker-untrusted", CRITICAL, \
	  "renew that certificate or its authority, and replace the files on its machine") \
	X(NO_QUORUM, "no-quorum", CRITICAL, \
	  "bring back the brokers that the other lines name, or repair the network") \
	X(PARTITIONS_OFFLINE, "partitions-offline", CRITICAL, \
	  "bring that broker back, or see 'Recover an offline partition' in the manual") \
	X(UNDER_MIN_ISR, "under-min-isr", CRITICAL, \
	  "bring its other replicas back, or lower min.insync.replicas") \
	X(RECORDS_CORRUPT, "records-corrupt", CRITICAL, \
	  "start the other replicas so that they repair it, or restore it from a backup") \
	X(QUARANTINED, "quarantined", CRITICAL, \
	  "install a fixed release, then write 'resume all' to that broker's cluster/control") \
	X(COMMIT_STOPPED, "commit-stopped", CRITICAL, \
	  "repair the log, or write 'skip-corrupt ID' to that broker's cluster/control") \
	X(UPLOADS_SUSPENDED, "uploads-suspended", CRITICAL, \
	  "see 'Uploads fall behind' in the manual") \
	X(STORE_LOST_RECORDS, "store-lost-records", CRITICAL, \
	  "restore the objects that the log names, then write 'repair-store' to " \
	  "cluster/control") \
	X(MIRROR_STOPPED, "mirror-stopped", CRITICAL, \
	  "the link's status has the details") \
	X(MIRROR_SPLIT, "mirror-split", CRITICAL, \
	  "stop the producers that still write to the source") \
	X(MIRROR_DEMOTING, "mirror-demoting", CRITICAL, \
	  "promote the topic on the other cluster, or fail over to end the demotion") \
	X(BROKER_DOWN, "broker-down", WARNING, \
	  "on its machine, read its log, and start it with 'topicfs broker --dir DIR' or " \
	  "'systemctl start topicfs'") \
	X(BROKER_NOT_ADDED, "broker-not-added", WARNING, \
	  "write that to cluster/control, or stop the broker if it does not belong here") \
	X(BROKER_UNCHECKED, "broker-unchecked", WARNING, \
	  "read health and the log on its machine") \
	X(DISK_USED, "disk-used", WARNING, \
	  "enlarge the disk, or lower retention.bytes of the largest topics") \
	X(INODES_LOW, "inodes-low", WARNING, \
	  "find the files with 'du --inodes' and delete some, or enlarge the file system") \
	X(RETENTION_BLOCKED, "retention-blocked", WARNING, \
	  "write 'delete-records TOPIC PARTITION OFFSET' to cluster/control, and set the " \
	  "topic's message.timestamp.after.max.ms") \
	X(KEYS_MISPLACED, "keys-misplaced", WARNING, \
	  "let the key choose the partition, and with librdkafka set " \
	  "partitioner=murmur2_random") \
	X(MEMORY_EXHAUSTED, "memory-exhausted", WARNING, \
	  "find the user with 'grep ENOMEM errors' there, or raise memory.budget.bytes") \
	X(TRASH_PURGED, "trash-purged", WARNING, \
	  "find it with 'grep purged errors' on that broker, and restore any entry that you need") \
	X(LOGINS_OPEN, "logins-open", WARNING, \
	  "add the ACLs that they need and write 'logins private' to cluster/control, or write " \
	  "'logins open' to keep this") \
	X(SETTING_IGNORED, "setting-ignored", WARNING, \
	  "read cluster/settings, then give every broker the same value and reload it, or write " \
	  "'set NAME=VALUE' to cluster/control") \
	X(DISK_SLOW, "disk-slow", WARNING, \
	  "use a faster disk, or limit the producers with quotas") \
	X(BROKER_SLOW, "broker-slow", WARNING, \
	  "check that machine's disk, load and network, or drain the broker") \
	X(USER_THROTTLED, "user-throttled", WARNING, \
	  "raise the rate in cluster/quotas, unless the delay is intended") \
	X(REPLICA_UNOPENED, "replica-unopened", WARNING, \
	  "remove the cause that the broker's log names") \
	X(UNDER_REPLICATED, "under-replicated", WARNING, \
	  "bring that broker back, or wait until it has caught up") \
	X(MOVE_STALLED, "move-stalled", WARNING, \
	  "check that broker and its disk, or reassign the partitions in cluster/control") \
	X(STOP_BLOCKED, "stop-blocked", WARNING, \
	  "bring that broker back, or stop the command and write 'prepare-stop cancel' to the " \
	  "waiting broker's cluster/control") \
	X(IO_ERRORS, "io-errors", WARNING, \
	  "run 'grep EIO errors' on that mount") \
	X(READS_STALLED, "reads-stalled", WARNING, \
	  "read errors on that broker's mount") \
	X(REQUESTS_WAITING, "requests-waiting", WARNING, \
	  "check the disks and the network") \
	X(STORE_UNAVAILABLE, "store-unavailable", WARNING, \
	  "fix the store, its permissions or this broker's credentials, and uploads resume " \
	  "automatically") \
	X(SNAPSHOTS_FAILING, "snapshots-failing", WARNING, \
	  "fix that cause, because a restore would lack recent changes") \
	X(UPLOAD_LAG, "upload-lag", WARNING, \
	  "check the object store, the bandwidth to it and the in-sync replicas") \
	X(STORE_READS_FAILING, "store-reads-failing", WARNING, \
	  "read errors on that mount") \
	X(STORE_REPAIR_PENDING, "store-repair-pending", WARNING, \
	  "if this lasts, read errors on that broker's mount") \
	X(BUCKET_MOUNT_STALE, "bucket-mount-stale", WARNING, \
	  "readers see no new records until that is fixed") \
	X(LINK_FAILING, "link-failing", WARNING, \
	  "check the source and the link's config") \
	X(MIRROR_NOT_FETCHING, "mirror-not-fetching", WARNING, \
	  "check the source and the network") \
	X(MIRROR_LAG, "mirror-lag", WARNING, \
	  "check the link's status and the bandwidth to the source") \
	X(MIRROR_OFFSETS_STALE, "mirror-offsets-stale", WARNING, \
	  "the first line of the link's status has the reason") \
	X(MIRROR_PAUSED, "mirror-paused", WARNING, \
	  "write 'resume' to the link's control before the source's retention overtakes it") \

#define HEALTH_OF_GATEWAYS(X) \
	/* Gateways and certificates. */ \
	X(AUTHORITY_EXPIRED, "authority-expired", CRITICAL, \
	  "replace the authority as tls.md describes, or remove it from the file if " \
	  "nothing uses it") \
	X(CERTIFICATE_EXPIRED, "certificate-expired", CRITICAL, \
	  "renew it with `topicfs init --renew`, its issuer, or `topicfs cert DIR NAME@HOST` " \
	  "(repeat any --uids), and replace the file and its key, which needs no restart") \
	X(GATEWAY_DOWN, "gateway-down", CRITICAL, \
	  "read the gateway's log on that machine, and restart the gateway") \
	X(OIDC_UNAVAILABLE, "oidc-unavailable", WARNING, \
	  "check the provider and oidc.issuer, because tokens with new keys cannot log in") \
	X(AUTHORITY_EXPIRING, "authority-expiring", WARNING, \
	  "replace the authority as tls.md describes") \
	X(CERTIFICATE_EXPIRING, "certificate-expiring", WARNING, \
	  "renew it with `topicfs init --renew`, its issuer, or `topicfs cert DIR NAME@HOST` " \
	  "(repeat any --uids), and replace the file and its key, which needs no restart") \
	X(CERTIFICATE_MISMATCH, "certificate-mismatch", WARNING, \
	  "install this broker's own certificate and key, which needs no restart, or correct " \
	  "--advertise") \
	X(CONNECTIONS_REJECTED, "connections-rejected", WARNING, \
	  "read errors on that broker as root, then fix the client, raise the limit that it has " \
	  "reached, or give the gateway logins to admit other users") \
	X(TLS_FAILING, "tls-failing", WARNING, \
	  "read errors on that broker as root, and check that the client uses TLS and trusts " \
	  "the authority") \
	X(LOGINS_FAILING, "logins-failing", WARNING, \
	  "read errors on that broker as root, and correct or block the client") \

#define HEALTH_OF_GROUPS(X) \
	X(QUEUE_LOST_RECORDS, "queue-lost-records", CRITICAL, \
	  "add workers or raise the topic's retention; the default retention spares jobs only if " \
	  "the queue's owner may write to the topic") \
	X(GROUP_LOST_RECORDS, "group-lost-records", CRITICAL, \
	  "start its consumers or raise the topic's retention, or write health.idle.ms=-1 to " \
	  "its config if it is unused") \
	X(GROUP_NO_MEMBERS, "group-no-members", WARNING, \
	  "start its consumer, or write health.idle.ms=-1 to its config if it is unused") \
	X(QUEUE_NO_WORKERS, "queue-no-workers", WARNING, \
	  "start a worker, or write health.idle.ms=-1 to its config if it is unused") \
	X(GROUP_NEAR_RETENTION, "group-near-retention", WARNING, \
	  "start more consumers or raise the topic's retention, or write health.idle.ms=-1 to " \
	  "its config if it is unused") \
	X(QUEUE_HOLDS_RETENTION, "queue-holds-retention", WARNING, \
	  "finish or reject the job, purge the queue, or give the topic its own retention.ms") \
	X(QUEUE_UNPROTECTED, "queue-unprotected", WARNING, \
	  "give the queue's owner write permission on the topic, or write retention.ms=-1 to " \
	  "the topic's config") \
	X(DEAD_LETTER_SURGE, "dead-letter-surge", WARNING, \
	  "read the reasons in its dead-letter topic, fix the consumer, and redrive the records") \
	X(QUEUE_STALLED, "queue-stalled", WARNING, \
	  "fix the cause that the errors file names") \
	X(QUEUE_POISON_JOB, "queue-poison-job", WARNING, \
	  "fix the worker, or write max.deliveries=3 to the queue's config to make the job a " \
	  "dead letter") \
	X(GROUP_CRASH_LOOP, "group-crash-loop", WARNING, \
	  "read the consumer's log, then fix the consumer or skip the record") \
	X(QUEUE_JOB_HUNG, "queue-job-hung", WARNING, \
	  "stop the worker or release the lease, or raise max.poll.interval.ms if jobs take " \
	  "this long") \
	X(GROUP_STUCK, "group-stuck", WARNING, \
	  "restart that consumer, or raise max.poll.interval.ms if it is only slow") \
	X(GROUP_LAG, "group-lag", WARNING, \
	  "start more consumers, or delete the group if it is no longer used") \

#define HEALTH_CONDITIONS(X) HEALTH_OF_BROKERS(X) HEALTH_OF_GATEWAYS(X) HEALTH_OF_GROUPS(X)
/* clang-format on */

#endif
