/*
 * The broker's Kafka front end: the service SOCKET_KAFKA of lib/protocol/socket.h. It does no I/O,
 * so it also runs in the simulation.
 *
 *   connection.c   a client's requests, in order
 *   request.c      the life cycle of one request
 *   other files    the handlers
 */
#ifndef TOPICFS_DAEMON_KAFKA_FRONT_H
#define TOPICFS_DAEMON_KAFKA_FRONT_H

#include "daemon/core/host.h"
#include "daemon/kafka/forward.h"
#include "daemon/kafka/misplaced.h"
#include "daemon/kafka/originals.h"
#include "daemon/kafka/pressure.h"
#include "lib/protocol/stream.h"

struct request;

/* The reserved IDs for idempotent producers; see lib/base/producer_id.h. */
struct id_block {
	uint64_t number;
	uint32_t pos, left;
	bool is_reserving;
	struct completion reserved;
	struct list waiting; /* request.wait_link */
};

struct kafka_front {
	struct host *host;
	struct streams *streams;		    /* NULL once they are freed */
	void (*const *handlers)(struct request *r); /* by API key */
	struct list requests;			    /* all of them */
	struct list runnable;			    /* requests whose next step can run */
	uint32_t waiting_cnt;			    /* fetches */
	uint32_t last_session_id;
	struct list reading_ahead; /* fetch_ahead.link: their pieces are planned but not sent */
	size_t ahead_bytes;	   /* of all pieces that have been rendered */
	uint64_t ahead_used_bytes;
	uint64_t direct_cnt;	    /* requests from lent connections */
	uint64_t summarized_cnt;    /* batches that were appended without their decompressed form */
	uint64_t metadata_cnt;	    /* Metadata passes so far; see be_topic.listed */
	bool has_silent_rejection;  /* a producer with acks=0 has written to a cut-off partition */
	struct originals originals; /* compressed batches that are stored plain */
	struct originals tail;	    /* other batches, of partitions that consumers are fetching */
	uint64_t cached_bytes;	    /* fetched from those two */
	uint64_t file_bytes;	    /* fetched with sendfile() */
	struct hash_table lessees;  /* share/share_lease.c */
	struct list lessee_list;
	uint32_t lessee_worker_cnt;
	struct id_block ids;
	struct forwarder forwarder;
	struct pressure pressure;
	struct misplaced misplaced;
};

/* Initializes the front end and offers its service. */
void kafka_init(struct kafka_front *front, struct host *host, struct streams *streams);
/* Frees the remaining requests. All streams must be closed, and no token may be completed later. */
void kafka_fini(struct kafka_front *front);
/* Closes the workers of share consumers, which writes to the store. No step may follow. */
void kafka_stop(struct kafka_front *front);
/* Runs the steps that are ready. Returns whether one of them has left its request unfinished, and
 * so may have started work for the rest of the round. */
bool kafka_step(struct kafka_front *front);
bool kafka_has_more(const struct kafka_front *front);
/* Renders records in advance for consumers with a backlog. Call it after streams_flush().
 * Returns whether the next round may have more to render. */
bool kafka_read_ahead(struct kafka_front *front);
/* Call at the end of each round, for the waits that no event ends. The time is monotonic. */
void kafka_tick(struct kafka_front *front, int64_t mono_ms);
/* The partition has new records, or its state has changed. */
void kafka_on_change(struct be_partition *p);
/* Call before the partitions of a deleted topic are closed. */
void kafka_on_deleted(struct be_topic *t);

#endif
