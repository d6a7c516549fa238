/*
 * Producers of topics/T/producers/: what has come from each, checked against what comes now.
 *
 * The log is the truth (daemon/producers/producer.h). A record in __transaction_state has what the
 * log does not: the number before the first line is appended, the tail at each write that leaves
 * one, and all of it a few seconds later, or before retention removes anything.
 *
 * In a cluster one broker owns them all, the one that leads that topic (producers_owner.c).
 */
#ifndef TOPICFS_DAEMON_PRODUCERS_H
#define TOPICFS_DAEMON_PRODUCERS_H

#include "daemon/host/host.h"
#include "fusefs/backend_producers.h"

#define PRODUCERS_TOPIC "__transaction_state"

struct producers;

/* Reads what is known of producers. Blocking. On an error sentence (SENTENCE_MAX) says why. */
MUST_CHECK int producers_open(struct host *host, struct producers **ret, char *sentence);
/* Takes NULL, as all below. */
void producers_free(struct producers *all);
/* A partition is open: what the log has of its producers is looked up. */
MUST_CHECK int producers_on_opened(struct producers *all, struct be_partition *p);
/* A topic was made, or refused: who waits for __transaction_state looks again. */
void producers_on_topic(struct producers *all);
/* The topic is gone, and so are its producers. */
void producers_on_deleted(struct producers *all, struct be_topic *t);
/* Before finished requests of the store are handled: of these one may remove records. */
void producers_step(struct producers *all);
/* What is due; returns when it wants to be called next. mono_ms: a clock that does not jump;
 * now_ms: that by which things expire. */
int64_t producers_tick(struct producers *all, int64_t now_ms, int64_t mono_ms);
/* At a clean end: the next start need not look into logs. */
void producers_keep(struct producers *all);
/* Looks who leads __transaction_state, in a cluster. */
void producers_place(struct producers *all);
/* The epoch of that; -1: nobody has yet. */
int32_t producers_term(void *ctx);
/* Fills in its part of the mount's table. */
void producers_backend(struct producer_backend *ret);

#endif
