/*
 * What the files tcp*.c share: sockets, peers, and the moves of a contact.
 *
 *   dialled:   CONNECTING ── connected: "hello" ──▶ GREETING ── "welcome" ──▶ UP ─▶ CLOSED
 *   accepted:                                       GREETING ── "hello" ────▶ UP ─▶ CLOSED
 *
 * With certificates both are SHAKING (hands) before GREETING.
 *
 * A mount without a broker is nobody's to dial: messages go both ways on the connection that it has
 * dialled. So at a broker its accepted contact is also the one that is sent by.
 *
 * Each state but UP ends by itself: after CONNECT_MS or SILENCE_MS. From each a contact may be
 * closed, which happens in contact_close() alone; its memory stays until the next net_next(), since
 * what came may be borrowed and a step may still name it.
 */
#ifndef TOPICFS_DAEMON_NET_TCP_IMPL_H
#define TOPICFS_DAEMON_NET_TCP_IMPL_H

#include "base/list.h"
#include "net/address.h"
#include "net/conn.h"

/* Longer than any network between brokers needs. The kernel repeats a lost SYN after a second: a
 * new one is as good. */
#define CONNECT_MS 1000
/* A peer that says nothing, stops amid a frame, or acknowledges nothing, is cut off after that: it
 * must not last 5 s. */
#define SILENCE_MS 4000
/* Between two attempts to dial: doubled from the one to the other. */
#define REDIAL_MIN_MS 50
#define REDIAL_MAX_MS 1000
/* A connection that lasted so long was a good one: it is dialled again at once. */
#define GOOD_MS 1000
/* Accepted connections that have not introduced themselves; brokers do so at once. */
#define GREETING_CNT_MAX 128U

enum contact_state {
	CONTACT_CONNECTING,
	CONTACT_SHAKING,
	CONTACT_GREETING,
	CONTACT_UP,
	CONTACT_CLOSED
};

struct contact {
	struct conn conn;
	enum contact_state state;
	struct peer *peer;	/* that was dialled; NULL: it was accepted, or is closed */
	struct peer *mount;	/* of an accepted one: the mount that it leads to; else NULL */
	struct address address; /* of the other side */
	struct net_self self;	/* as the other side said; void before UP */
	uint32_t certified;	/* the node that its certificate names; 0: there is none */
	struct list link;	/* tcp.contacts, tcp.closed */
	struct list ready;	/* tcp.ready: there may be something to read */
	struct list sending;	/* tcp.sending: there is something to send, and it may go */
	int64_t due_ms, up_ms;	/* when it is cut off; when it came UP */
	bool was_read;		/* in this step */
	bool is_blocked;	/* the kernel takes no more to send for now */
};

struct peer {
	struct list link; /* tcp.peers */
	uint32_t node;	  /* 0: not known yet */
	struct address address;
	struct contact *out; /* that was dialled, or a mount has dialled; NULL: none */
	int64_t dial_ms, pause_ms;
	unsigned events; /* 1 << enum net_kind: to be told */
	bool is_met;	 /* as far as was told */
	bool was_up;	 /* since it was gone last */
	bool is_missed;	 /* it could not be reached, which was logged */
	char sentence[SENTENCE_MAX];
};

/* Why connections are cut off. */
enum cut {
	CUT_GARBAGE,
	CUT_LENGTH,
	CUT_CHECKSUM,
	CUT_VERSION,
	CUT_SILENCE,
	CUT_STRANGER,
	CUT_REFUSED,
	CUT_CROWD,
	CUT_CNT,
};

struct tcp {
	struct net net;
	int epoll_fd, listen_fd, asker; /* owned */
	struct tls *tls;		/* owned; NULL: there are no certificates */
	struct hash_run *hash;		/* owned; scratch */
	int64_t refreshed_ms;
	uid_t uid;
	struct net_self self;
	int64_t now_ms, due_ms,
		listen_ms; /* due: for tick(); listen: accepting pauses until then */
	struct list peers, contacts, closed, ready, sending;
	unsigned greeting_cnt; /* accepted ones */
	bool has_news;	       /* a peer has events */
	bool is_mount;	       /* this process is one without a broker */
	uint64_t cut_cnt[CUT_CNT];
};

static inline void tcp_due(struct tcp *t, int64_t at_ms)
{
	t->due_ms = MIN(t->due_ms, at_ms);
}

/* NULL: there is none of that number. */
struct peer *tcp_find_peer(const struct tcp *t, uint32_t node);
void tcp_forget_peer(struct tcp *t, struct peer *p);
/* The accepted one by which messages of that node come; NULL: none. */
struct contact *tcp_find_from(const struct tcp *t, uint32_t node);
/* As net_rejected(). */
uint64_t tcp_rejected(const struct net *n, unsigned reason, const char **ret_name);
/* Accepts what is there. */
void tcp_accept(struct tcp *t);
/* Begins to dial, or says when to try again. There is no contact that was dialled. */
void tcp_dial(struct tcp *t, struct peer *p);

/* Takes note of what epoll is to tell. */
void contact_watch(struct tcp *t, struct contact *c, bool is_blocked);
/* What waits to be sent goes with the next step, if it may. */
void contact_send(struct tcp *t, struct contact *c);
/* Says anew who this is, where it was said. */
void contact_introduce(struct tcp *t, struct contact *c);
/* Goes on with getting to know the other side's certificate. */
void contact_shake(struct tcp *t, struct contact *c);
/* What was dialled is connected, or not. */
void contact_on_connected(struct tcp *t, struct contact *c);
/* Any frame but a message. */
void contact_on_frame(struct tcp *t, struct contact *c, const struct frame *f);
/* err: why, a negative errno; 0: it is known already, or not wanted any more. */
void contact_close(struct tcp *t, struct contact *c, int err);
/* The same for a peer that does what it must not. why: NULL, or a sentence. */
void contact_cut(struct tcp *t, struct contact *c, enum cut reason, const char *why);
/* For what frame_decode() and frame_decode_greeting() found. */
void contact_cut_for(struct tcp *t, struct contact *c, int err);

#endif
