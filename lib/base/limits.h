/*
 * Every bound of the broker, with its reason. Nothing grows without one of these.
 */
#ifndef TOPICFS_BASE_LIMITS_H
#define TOPICFS_BASE_LIMITS_H

#include <assert.h>
#include <stdint.h>

#define KIB 1024ULL
#define MIB (1024ULL * KIB)
#define GIB (1024ULL * MIB)

/* What the kernel hands over in one WRITE request whatever the buffer's alignment: 255 pages. */
#define ATOMIC_WRITE_MAX 1044480U
static_assert(ATOMIC_WRITE_MAX == 255 * 4096, "255 pages");

/* The FUSE max_write that is asked for. Larger than ATOMIC_WRITE_MAX so that a longer msg record
 * is seen whole and refused with EMSGSIZE. */
#define FUSE_WRITE_MAX (1024U * 1024U)

/* Kafka's default of max.message.bytes. */
#define MESSAGE_MAX_DEFAULT 1048588U
/* The largest max.message.bytes that can be set; a kept tail is at most that long. */
#define MESSAGE_MAX_LIMIT (64U * 1024U * 1024U)
/* The largest batch of a client, as the sum of record_stored_len(). */
#define CLIENT_BATCH_MAX (MESSAGE_MAX_LIMIT + 3 * MIB)
/* The largest batch of any writer. It leaves room to wrap a client's batch in an internal record,
 * and fits in one message between brokers. */
#define BATCH_LEN_MAX (CLIENT_BATCH_MAX + 64 * KIB)

/* The limits that a simulation could not afford to reach are used through this macro. The shift is
 * 0 in the product. */
extern const unsigned limit_shift;
#define SCALED(limit) ((limit) >> limit_shift)

/* Kafka's bound on topic names: a directory name must hold "NAME-PARTITION". */
#define TOPIC_NAME_MAX 249
/* "NAME-PARTITION", a ".gone" behind it, and the NUL. */
#define TOPIC_DIR_MAX 272
/* The limits on topics, groups, subjects and the bytes of all schemas are each user's share. All
 * users together may have twice as much (raft/metadata/metadata_quota.c). */
#define ALL_SHARES(max) (2 * (max))
#define TOPIC_CNT_MAX (1U << 16)
/* Before wire version 11, the trash can have twice this many entries. */
#define TRASH_CNT_MAX 8192U
/* An entry is called NAME@NUMBER, with at most this much of the name. Its key has one byte more. */
#define TRASH_STEM_MAX 228
#define TRASH_KEY_LEN 251U
#define PARTITION_CNT_MAX (1U << 16)
/* Pairs of partition and producer whose sequence numbers one transactional session tracks: all
 * partitions of the largest topic. */
#define TRANSACTION_SEQUENCES_MAX PARTITION_CNT_MAX
/* The same for consumer groups, whose names may be parts of topics' names (GROUP.dlq), for the ids
 * of their members, and for instances. */
#define GROUP_NAME_MAX TOPIC_NAME_MAX
#define GROUP_CNT_MAX (1U << 16)
/* Of session.timeout.ms and the like: shorter ones would expel members that merely wait for a
 * processor. */
#define GROUP_TIMEOUT_MIN_MS 100
/* The default heartbeat interval and session timeout in Kafka's consumer and share protocols. */
#define GROUP_BEAT_MS 1000
#define GROUP_SESSION_MS 45000
/* Topics that one member subscribes by name, and bytes of a pattern instead. */
#define GROUP_TOPIC_MAX 1024U
#define GROUP_PATTERN_MAX 1024U
/* Kafka's default of offset.metadata.max.bytes. */
#define OFFSET_METADATA_MAX 4096U
/* Copies of one partition, which replication.factor asks for. */
#define FACTOR_MAX 5U
/* The same with those that are on their way to another broker: a set of them is a byte. */
#define REPLICA_MAX 8U
/* Brokers in a cluster. Each is connected to all others. */
#define BROKERS_MAX 256U
/* Subjects of schemas, and their versions: SUBJECT/N is a name in the mount, too. */
#define SUBJECT_CNT_MAX (1U << 16)
#define SCHEMA_VERSION_MAX 65535U
/* Clients hold ids in an int32. An imported id leaves room for the ids assigned after it. */
#define SCHEMA_IMPORT_ID_MAX 2000000000U
/* One schema, and all of one user: each broker has them in memory and in its snapshots. */
#define SCHEMA_LEN_MAX (512U * 1024U)
#define SCHEMA_BYTES_MAX (32U * 1024U * 1024U)
/* The metadata and the rules of one schema, as they are stored. */
#define SCHEMA_CONTRACT_MAX (128U * 1024U)
/* The references of one schema. Comparing two lists takes quadratic time. */
#define SCHEMA_DIRECT_MAX 100U
/* The schemas that one schema reaches through references, and their total length. They are all
 * compiled with it, on the broker's thread. */
#define SCHEMA_REACH_MAX 200U
#define SCHEMA_REACH_BYTES_MAX (2U * 1024U * 1024U)
/* Largest name that the mount resolves (NAME_MAX of Linux). */
#define NODE_NAME_MAX 255

/* A segment's files are addressed by 32 bits, as Kafka's are. */
#define SEGMENT_BYTES_MAX 2147483647U

/* Closed segments are compressed so hard: Kafka's default, and that of zstd. */
#define ZSTD_LEVEL_DEFAULT 3

/* One index entry for each so many bytes of .data and .meta (Kafka's index.interval.bytes). */
#define INDEX_INTERVAL_BYTES 4096U

/* What a waiting stream gives at once: a full answer of max_read makes the kernel ask
 * again inside one read(2). */
#define STREAM_ANSWER_MAX ATOMIC_WRITE_MAX
/* For a stream with commit=shell, other mounts fetch a longer record in pieces of this size. */
#define BYTEWISE_FETCH_LEN (64U * 1024U)
/* How far a stream's handle can seek back. */
#define STREAM_WINDOW_BYTES (1024U * 1024U)

/* Unsynced bytes up to which an fsync goes through the journal. */
#define JOURNAL_FSYNC_MAX (1024U * 1024U)

/* Memory that is put by (fund.h): the largest change, a topic of PARTITION_CNT_MAX partitions, and
 * tables that grow for it. More than 32 MiB, since blocks up to that size change how glibc's
 * malloc() gets the later ones. */
#define FUND_BYTES (40 * MIB)

/* Partitions that owe the description of single plain lines at one time. */
#define DEBT_SLOT_CNT 4096U

/* Slots of the map by which a log is cleaned, 24 bytes each; three quarters are used. What has more
 * keys takes several passes. (log.cleaner.dedupe.buffer.size) */
#define CLEAN_SLOTS_MAX (1U << 20)
/* Heads of segments that are read at one look for something to clean: some milliseconds. */
#define CLEAN_LOADS_MAX 64U
/* So many bytes are cleaned at a time by the thread that also serves: well below a millisecond. */
#define CLEAN_SLICE_BYTES (128U * 1024U)

/* A read that misses the page cache this often without progress may wait for the device. One record
 * of an uncached segment takes about six reads: two headers, two indexes, its metadata and its
 * value. */
#define DISK_MISSES_MAX 16U

#endif
