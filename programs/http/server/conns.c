#include "programs/http/server/conns.h"

#include "lib/base/clock.h"
#include "programs/http/limits.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <sys/socket.h>

void conns_init(struct conns *cs, unsigned share, bool has_logins, uint32_t idle_ms)
{
	*cs = (struct conns){ .max = has_logins ? seats_total(share) : share,
			      .idle_ms = idle_ms,
			      .has_logins = has_logins };
	seats_init(&cs->seats, share, cs->max);
	pthread_mutex_init(&cs->lock, NULL);
	list_init(&cs->all);
}

struct conn *conns_add(struct conns *cs, int fd)
{
	struct conn *c = calloc(1, sizeof(*c));
	struct address peer;

	if (!c)
		return NULL;
	*c = (struct conn){ .fd = fd, .last_ms = clock_read_ms(CLOCK_MONOTONIC) };
	if (!address_of_peer(fd, &peer))
		address_print_host(&peer, c->peer);
	/* A client that stops reading its response also counts as idle. The kernel detects that. */
	setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &cs->idle_ms, sizeof(cs->idle_ms));
	pthread_mutex_lock(&cs->lock);
	list_put(&cs->all, &c->link);
	c->is_over = cs->cnt >= cs->max;
	cs->cnt += !c->is_over;
	pthread_mutex_unlock(&cs->lock);
	if (cs->has_logins && !c->is_over)
		seats_enter(&cs->seats, &c->seat, fd);
	return c;
}

void conns_remove(struct conns *cs, struct conn *c)
{
	if (!c)
		return;
	if (cs->has_logins && !c->is_over)
		seats_leave(&cs->seats, &c->seat);
	pthread_mutex_lock(&cs->lock);
	list_remove(&c->link);
	cs->cnt -= !c->is_over;
	pthread_mutex_unlock(&cs->lock);
	repeat_fini(&c->repeat);
	free(c);
}

void conn_touch(struct conn *c, bool is_busy)
{
	if (!c)
		return;
	/* conns_tick() reads them in the opposite order. */
	c->last_ms = clock_read_ms(CLOCK_MONOTONIC);
	c->is_busy = is_busy;
}

/* After shutdown(), the connection's thread reads end of file and closes the socket. */
void conns_tick(struct conns *cs)
{
	int64_t now_ms = clock_read_ms(CLOCK_MONOTONIC);

	pthread_mutex_lock(&cs->lock);
	LIST_FOREACH_ENTRY(struct conn, c, &cs->all, link) {
		uint32_t idle_ms = c->is_over ? MIN(cs->idle_ms, HTTP_OVER_IDLE_MS) : cs->idle_ms;

		if (!c->is_busy && now_ms - c->last_ms >= idle_ms)
			shutdown(c->fd, SHUT_RDWR);
	}
	pthread_mutex_unlock(&cs->lock);
}

bool conns_stop_reading(struct conns *cs)
{
	bool has_any;

	pthread_mutex_lock(&cs->lock);
	has_any = !list_is_empty(&cs->all);
	LIST_FOREACH(pos, &cs->all)
		shutdown(LIST_ENTRY(pos, struct conn, link)->fd, SHUT_RD);
	pthread_mutex_unlock(&cs->lock);
	return has_any;
}
