/*
 * The ID of a server-sent event, which is the position to resume at. A gateway needs no other state
 * to resume. See docs/internals/files.md#event-ids.
 *
 *	INSTANCE~BASE~BITS
 *
 * INSTANCE is the topic_instance in 16 hexadecimal digits. BASE is the position of the partitions
 * that the ID does not list, and is empty in a stream of one partition or key. BITS has the
 * following fields in the digits of base64url, padded with zeros:
 *
 *	1 bit       whether 2 bits of an enum event_check and 60 bits of a checksum follow
 *	code 0      only with CHECK_REPEAT: the partition
 *	6 bits      K
 *	code 0      the length of a run of listed partitions, or 0 at the end
 *	code 0      the number of partitions between the previous run and this one
 *	code K      for each partition of the run, the difference of its offset to the previous one
 *
 * "Code K" is the exponential Golomb code of order K. A difference is in zigzag form.
 *
 * Releases up to 0.4.0 have a text without the topic's identity. Clients may have stored such an
 * ID, so a gateway accepts it:
 *
 *	5:101                  partition 5 at offset 101
 *	t1770028200123;0:17    partition 0 at offset 17, and all others from that time
 *	earliest;0:CHECK,0:17  CHECK is a number above all offsets, with the check and its checksum
 *
 * Another entry for the same partition always follows CHECK.
 */
#ifndef TOPICFS_HTTP_EVENT_ID_H
#define TOPICFS_HTTP_EVENT_ID_H

#include "programs/http/consume/offsets.h"

#define EVENT_CHECKSUM_BITS 60

/* How a resume treats the partitions that have had no event. */
enum event_check {
	CHECK_DELETIONS, /* report ESTALE unless their log start offsets have the checksum */
	CHECK_EXACT,	 /* fail unless their offsets at the base have the checksum */
	CHECK_REPEAT,	 /* no record yet: repeat the request, and then as CHECK_DELETIONS */
};

struct event_id {
	uint64_t instance; /* 0 after decoding the older text; set it before encoding */
	bool is_all;	   /* the stream has all partitions */
	char base[80];
	struct offsets next; /* owned */
	enum event_check check;
	uint64_t checksum;
	uint32_t partition; /* with CHECK_REPEAT, the stream's only partition */
};

/* Whether the ID has a position to resume at. Only then can it be encoded. */
bool event_id_is_known(const struct event_id *id);
void event_id_encode(const struct event_id *id, struct buf *out);
/* Returns false if the text is invalid. The caller frees ret->next in either case. */
bool event_id_decode(const char *text, struct event_id *ret);

#endif
