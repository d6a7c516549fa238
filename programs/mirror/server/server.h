/* The state of topicfs-mirror's event loop, and its sockets to the source. */
#ifndef TOPICFS_MIRROR_SERVER_SERVER_H
#define TOPICFS_MIRROR_SERVER_SERVER_H

#include "lib/base/list.h"
#include "lib/net/resolver.h"
#include "programs/mirror/server/secure.h"
#include "programs/mirror/source/source.h"

/* The epoll data of a socket is its connection's ID, which is never this small. */
enum { EVENT_BROKER, EVENT_RESOLVER, EVENT_WEB };

enum channel_state { CHANNEL_RESOLVING, CHANNEL_CONNECTING, CHANNEL_SECURING, CHANNEL_OPEN };

/* The socket of one of the core's connections. */
struct channel {
	struct list link;
	uint64_t id;
	enum channel_state state;
	struct address_name name;
	struct address_list addresses;
	unsigned tried_cnt;
	int64_t tried_ms;
	int fd;
	uint32_t events;
	struct ssl_st *ssl;
	struct buf out;
	bool has_input; /* TLS has buffered some */
	bool wants_token;
};

struct server {
	struct source *source;
	int64_t now_ms;
	int epoll_fd, web_fds[2];
	/* The broker's socket. */
	struct buf in;
	bool is_blocked;
	struct resolver *resolver;
	struct secure_context secure;
	struct list channels;
	struct channel *by_id[SOURCE_CONN_MAX];
	unsigned registry_job_cnt;
	/* The connections that log in at about the same time share a token. */
	bool is_getting_token;
	struct buf token;
	int64_t token_until_ms;
	/* For expiry_step(). */
	int64_t expiry_due_ms;
	uint64_t expiry_hash;
};

/* Tells the broker about the link's certificates if their files have changed. */
void expiry_step(struct server *v);

/* Returns NULL if the channel has closed. */
struct channel *channel_find(const struct server *v, uint64_t id);
void channel_open(struct server *v, const struct source_action *a);
/* Each of these may close the channel, and then reports that to the core. */
void channel_send(struct server *v, struct channel *c, struct word data);
void channel_on_event(struct server *v, struct channel *c);
void channel_fail(struct server *v, struct channel *c, const char *why);
void channel_disconnect(struct server *v, struct channel *c);
void channels_on_resolved(struct server *v);
/* Does the work that no event announces. Returns whether more may be left. */
bool channels_step(struct server *v);

#endif
