/*
 * Limits the rate of failed logins from each address. It does no I/O and takes no lock.
 *
 * Each failure adds to its address's *debt*, which shrinks in real time. While the debt exceeds an
 * allowance, every result for that address is delayed by the excess. That includes a success, or
 * else a client could tell a wrong guess by the delay. If the delay would be too long, the attempt
 * is rejected without a result.
 *
 * An address can be any text, so the same limit also applies to one credential from one host.
 *
 * A caller can give a rejected attempt a place in an *overflow*, which has its own, higher rate.
 * Such an attempt always gets the longest delay.
 */
#ifndef TOPICFS_GATEWAY_SECURITY_BACKOFF_H
#define TOPICFS_GATEWAY_SECURITY_BACKOFF_H

#include <stdint.h>

#define BACKOFF_FAILURE_MS 200
#define BACKOFF_ALLOWANCE_MS 5000
#define BACKOFF_DELAY_MAX_MS 2000
/* An overflow takes one failure in this time, so 200 of its failures can wait at once. */
#define BACKOFF_OVERFLOW_MS 10
/* An address can use only the slots of one set. A new address replaces the smallest debt there. */
#define BACKOFF_SETS 1024U
#define BACKOFF_WAYS 8U

/* Zero it, and set the seed to a random number. */
struct backoff {
	uint64_t seed;
	struct backoff_slot {
		uint64_t key[2];   /* a hash of the address */
		int64_t repaid_ms; /* when the debt reaches zero */
	} slots[BACKOFF_SETS][BACKOFF_WAYS];
};

/* How long to delay a result for the address, or -1 if the attempt must be rejected. */
int backoff_delay_ms(const struct backoff *b, const char *address, int64_t now_ms);
/* Whether a failure was recorded for the address, even if its debt is repaid. */
bool backoff_knows(const struct backoff *b, const char *address);
/* Records a failure. Returns true if the debt has just exceeded the allowance. */
bool backoff_add(struct backoff *b, const char *address, int64_t now_ms);

/* These take a separate table. An address has an overflow once backoff_open_overflow() was called
 * for it, until newer addresses replace it. The delay is -1 if there is none, or if it is full. */
void backoff_open_overflow(struct backoff *b, const char *address, int64_t now_ms);
int backoff_overflow_delay_ms(const struct backoff *b, const char *address, int64_t now_ms);
void backoff_add_overflow(struct backoff *b, const char *address, int64_t now_ms);

#endif
