/*
 * State shared by the tcp*.c files. A *contact* is one connection, with these states:
 *
 *   outgoing:  CONNECTING ── connected: "hello" ──▶ GREETING ── "welcome" ──▶ UP ─▶ CLOSED
 *   accepted:                                       GREETING ── "hello" ────▶ UP ─▶ CLOSED
 *
 * With certificates, both kinds pass through SHAKING (the TLS handshake) before GREETING.
 *
 * Brokers never connect to a client-only mount. Messages flow both ways on the connection that the
 * mount has opened, so the broker also sends on that accepted contact.
 *
 * Every state before UP times out, after CONNECT_MS or SILENCE_MS. contact_close() can close a
 * contact in any state, and is the only function that does so. The memory stays valid until the
 * next net_next(), because received data may be borrowed and a step may still refer to the contact.
 */
#ifndef TOPICFS_DAEMON_NET_TCP_IMPL_H
#define TOPICFS_DAEMON_NET_TCP_IMPL_H

#include "lib/base/list.h"
#include "lib/net/address.h"
#include "lib/net/conn.h"
#include "lib/net/resolver.h"

/* The connect timeout, longer than any network between brokers needs. The kernel would retransmit a
 * lost SYN after a second, so a new attempt is just as good. */
#define CONNECT_MS 1000
/* A peer is dropped after this long if it sends no handshake, stalls in a frame, or acknowledges no
 * data. This must stay below 5 s. */
#define SILENCE_MS 4000
/* The limit on the bytes in a socket that TCP has not sent yet. A heartbeat waits for them. */
#define UNSENT_MAX (512 * KIB)
/* The reconnect backoff, which doubles from the minimum to the maximum. */
#define REDIAL_MIN_MS 50
#define REDIAL_MAX_MS 1000
/* The minimum until the peer's exit is known. A dying process can accept one more connection. */
#define PROBE_MS 1
/* A broken connection is reopened at once, unless it and the one before were shorter than this. */
#define GOOD_MS 1000
/* The limit on accepted connections that await a handshake. Brokers send theirs at once. */
#define GREETING_CNT_MAX 128U
/* The space for the reason why a host name cannot be used. */
#define REASON_MAX 128

enum contact_state {
	CONTACT_CONNECTING,
	CONTACT_SHAKING,
	CONTACT_GREETING,
	CONTACT_UP,
	CONTACT_CLOSED
};

struct contact {
	struct tcp *tcp;
	struct conn conn;
	enum contact_state state;
	struct peer *peer;	/* of an outgoing contact; NULL if accepted or closed */
	struct peer *mount;	/* the client-only mount on an accepted contact, or NULL */
	struct address address; /* of the other side */
	struct net_self self;	/* from the other side's handshake; valid once UP */
	uint32_t certified;	/* the node ID in its certificate; 0: no certificate */
	struct list link;	/* tcp.contacts, tcp.closed */
	struct list ready;	/* tcp.ready: it may have data to read */
	struct list sending;	/* tcp.sending: it has queued data and is writable */
	int64_t due_ms, up_ms;	/* when it times out; when it reached UP */
	bool was_read;		/* in this step */
	bool is_blocked;	/* the socket's send buffer is full */
	bool is_paused;		/* net_pause() */
	bool is_orphan;		/* its sender has been reported as NET_GONE */
	bool has_late_messages; /* it has delivered messages since then */
};

struct peer {
	struct list link;	  /* tcp.peers */
	uint32_t node;		  /* 0: not known yet */
	struct address_name name; /* the host is empty if its address is numeric */
	/* A round of connection attempts tries each of these once, starting with `reached`. */
	struct address_list addresses;
	unsigned tried_cnt;		 /* the failed attempts of this round */
	struct address address, reached; /* of the last attempt; of the last successful one */
	char unresolved[REASON_MAX];	 /* the lookup failure that was logged last */
	struct contact *out;		 /* the contact to send on, or NULL */
	int64_t dial_ms, pause_ms;
	unsigned events; /* pending events, as 1 << enum net_kind */
	bool is_met;	 /* connected, according to the events delivered */
	bool was_up;	 /* connected at some time since the last NET_GONE */
	bool was_brief;	 /* the last connection ended within GOOD_MS */
	bool is_missed;	 /* a connection failure has been logged */
	char sentence[SENTENCE_MAX];
	char distrust[128]; /* see net_distrust() */
};

/* Reasons for dropping a connection. */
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
	struct sender_pool *sender;	  /* borrowed, or NULL */
	int epoll_fd, asker;		  /* owned */
	int64_t no_input_ms;		  /* of tcp_on_no_input() since the last step, or 0 */
	int listen_fds[ADDRESS_LIST_MAX]; /* owned */
	unsigned listen_cnt;
	struct resolver *resolver; /* owned */
	struct address_name name;  /* this broker's; the host is empty if its address is numeric */
	int64_t look_up_ms;	   /* when to resolve that name again */
	char unresolved[REASON_MAX]; /* the failure to listen that was logged last */
	struct tls *tls;	     /* owned; NULL if certificates are not in use */
	struct hash_run *hash;	     /* owned; scratch */
	int64_t refreshed_ms;
	uid_t uid;
	struct net_self self;
	int64_t now_ms, due_ms, listen_ms; /* next tick(); end of a pause in accepting */
	struct list peers, contacts, closed, ready, sending;
	unsigned greeting_cnt; /* accepted connections that await a handshake */
	bool has_news;	       /* a peer has pending events */
	bool is_mount;	       /* this process is a client-only mount */
	uint64_t cut_cnt[CUT_CNT];
};

static inline void tcp_due(struct tcp *t, int64_t at_ms)
{
	t->due_ms = MIN(t->due_ms, at_ms);
}

/* Returns NULL if no peer has this node ID. */
struct peer *tcp_find_peer(const struct tcp *t, uint32_t node);
void tcp_forget_peer(struct tcp *t, struct peer *p);
/* The accepted contact on which this node's messages arrive, or NULL. */
struct contact *tcp_find_from(const struct tcp *t, uint32_t node);
/* Implements net_rejected(). */
uint64_t tcp_rejected(const struct net *n, unsigned reason, const char **ret_name);
/* Listens on those of the addresses that are local. On failure it listens on none. */
MUST_CHECK int tcp_listen(struct tcp *t, const struct address_list *list,
			  char ret_sentence[SENTENCE_MAX]);
/* Sets the epoll events of the listening sockets. */
void tcp_watch_listeners(struct tcp *t, uint32_t events);
/* Starts a new round of connection attempts in the next step, unless the peer has a contact. */
void tcp_redial(struct tcp *t, struct peer *p);
/* Accepts pending connections. */
void tcp_accept(struct tcp *t);
/* Starts connecting, or schedules a retry. The peer must have no outgoing contact. */
void tcp_dial(struct tcp *t, struct peer *p);

/* Starts a lookup if the peer has a host name. */
void names_look_up(struct tcp *t, struct peer *p);
/* Looks up this broker's name if that is due. */
void names_tick(struct tcp *t);
/* Handles the finished lookups. */
void names_on_resolved(struct tcp *t);

/* Updates the epoll events. A blocked contact is also watched for writability. */
void contact_watch(struct tcp *t, struct contact *c, bool is_blocked);
/* Schedules the queued data for the next step, if the contact can send. */
void contact_send(struct tcp *t, struct contact *c);
/* Sends the new identity, if the old one was sent on this contact. */
void contact_introduce(struct tcp *t, struct contact *c);
/* Continues the TLS handshake. */
void contact_shake(struct tcp *t, struct contact *c);
/* Handles the result of a connection attempt. */
void contact_on_connected(struct tcp *t, struct contact *c);
/* Handles any frame other than a message. */
void contact_on_frame(struct tcp *t, struct contact *c, const struct frame *f);
/* err is the cause, a negative errno. Pass 0 if it is already logged or the close is deliberate. */
void contact_close(struct tcp *t, struct contact *c, int err);
/* Closes the contact of a misbehaving peer, and logs and counts that. why may be NULL. */
void contact_cut(struct tcp *t, struct contact *c, enum cut reason, const char *why);
/* Calls contact_cut() for an error of frame_decode() or frame_decode_greeting(). */
void contact_cut_for(struct tcp *t, struct contact *c, int err);

#endif
