#include "programs/kafka/server.h"

#include "lib/net/address.h"
#include "programs/kafka/conn.h"
#include "programs/kafka/limits.h"
#include "programs/kafka/nodes.h"
#include "shared/client/cgroup.h"
#include "shared/client/local_peer.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

struct server {
	struct conns conns;
	struct loop *loops[KAFKA_LOOPS_MAX];
	unsigned loop_cnt, next_loop;
	bool is_starved; /* the last accept failed for lack of descriptors or memory */
	bool is_stalled; /* the broker is silent, so clients must use other gateways */
};

/* Closes all connections when the broker stalls. The clients of a single broker have nowhere else
 * to go, so they keep waiting for the outcome of their requests. */
static void watch_broker(struct server *s)
{
	bool was_stalled = s->is_stalled;

	s->is_stalled =
		reporter_silence_ms() >= KAFKA_SILENCE_MS && nodes_are_several(s->conns.kafka);
	if (was_stalled && !s->is_stalled)
		fprintf(stderr, "topicfs kafka: accepting connections again\n");
	if (was_stalled || !s->is_stalled)
		return;
	for (unsigned i = 0; i < s->loop_cnt; i++)
		loop_dismiss(s->loops[i]);
	reporter_count(GATEWAY_REJECTED, "because the broker was not responding");
	fprintf(stderr,
		"topicfs kafka: the broker has not responded for %d s; closing all connections, so "
		"that clients use other gateways\n",
		KAFKA_SILENCE_MS / 1000);
}

/* Accepts one connection. Returns false if a resource has run out. */
static bool accept_one(struct server *s, const struct gateway_listener *l)
{
	struct address from = { .len = sizeof(from.v6) };
	int fd = accept4(l->fd, &from.any, &from.len, SOCK_CLOEXEC | SOCK_NONBLOCK);
	char peer[ADDRESS_TEXT_MAX], stranger[SENTENCE_MAX];
	const char *why;

	if (fd < 0)
		return errno != EMFILE && errno != ENFILE && errno != ENOBUFS && errno != ENOMEM;
	address_print_host(&from, peer);
	if (s->is_stalled) {
		reporter_count(GATEWAY_REJECTED, "from %s: the broker was not responding", peer);
		close(fd);
		return true;
	}
	why = local_peer_is_admitted(fd, stranger)
		      ? conn_start(&s->conns, s->loops[s->next_loop++ % s->loop_cnt], l, fd, peer)
		      : stranger;
	if (!why)
		return true;
	/* A probe of the port closes its socket without a request, and then has no known user. */
	if (why != stranger || recv(fd, &(char){ 0 }, 1, MSG_PEEK) != 0) {
		fprintf(stderr, "topicfs kafka: rejected a connection from %s: %s\n", peer, why);
		reporter_count(GATEWAY_REJECTED, "from %s: %s", peer, why);
	}
	close(fd);
	return true;
}

void server_accept(struct server *s)
{
	const struct listeners *all = &s->conns.kafka->listeners;
	struct pollfd wait[1 + LISTENERS_MAX] = { { s->conns.kafka->quit_fd, POLLIN, 0 } };

	for (unsigned i = 0; i < all->cnt; i++)
		wait[1 + i] = (struct pollfd){ all->v[i].fd, POLLIN, 0 };
	while (!wait[0].revents) {
		bool was_starved = s->is_starved;

		if (poll(wait, 1 + all->cnt, KAFKA_WATCH_MS) < 0)
			continue;
		watch_broker(s);
		s->is_starved = false;
		for (unsigned i = 0; i < all->cnt && !s->is_starved; i++)
			s->is_starved = wait[1 + i].revents && !accept_one(s, &all->v[i]);
		if (s->is_starved && !was_starved)
			fprintf(stderr, "topicfs kafka: cannot accept connections: %s\n",
				strerror(errno));
		if (s->is_starved)
			reporter_count(GATEWAY_REJECTED, "for lack of file descriptors or memory");
		/* The connection stays in the backlog, so the socket stays readable. */
		if (s->is_starved)
			poll(wait, 1, KAFKA_RETRY_MS);
	}
}

static void server_free(struct server *s)
{
	/* A worker may still be inside loop_post(). */
	workers_free(s->conns.workers);
	for (unsigned i = 0; i < s->loop_cnt; i++)
		loop_free(s->loops[i]);
	for (unsigned i = 0; i < s->conns.kafka->listeners.cnt; i++)
		close(s->conns.kafka->listeners.v[i].fd);
	pthread_mutex_destroy(&s->conns.lock);
	pthread_cond_destroy(&s->conns.is_empty);
	tls_server_free(s->conns.tls);
	free(s);
}

void server_stop(struct server *s)
{
	for (unsigned i = 0; i < s->loop_cnt; i++)
		loop_end(s->loops[i]);
	pthread_mutex_lock(&s->conns.lock);
	while (s->conns.cnt)
		pthread_cond_wait(&s->conns.is_empty, &s->conns.lock);
	pthread_mutex_unlock(&s->conns.lock);
	server_free(s);
}

bool server_ping(struct server *s)
{
	bool responds = true;

	for (unsigned i = 0; i < s->loop_cnt; i++)
		responds &= loop_ping(s->loops[i]);
	return responds;
}

static bool start_loops(struct server *s)
{
	unsigned cores = cgroup_usable_cores(), cnt = MIN(cores, KAFKA_LOOPS_MAX);

	for (; s->loop_cnt < cnt; s->loop_cnt++) {
		s->loops[s->loop_cnt] = loop_new();
		if (!s->loops[s->loop_cnt])
			return false;
	}
	return true;
}

struct server *server_start(struct kafka *k, const struct program_options *o, char *ret_why,
			    size_t why_len)
{
	struct server *s = calloc(1, sizeof(*s));
	bool has_tls = false;

	snprintf(ret_why, why_len, "out of memory, threads or file descriptors");
	if (!s)
		return NULL;
	for (unsigned i = 0; i < k->listeners.cnt; i++)
		fcntl(k->listeners.v[i].fd, F_SETFL, O_NONBLOCK);
	s->conns = (struct conns){ .kafka = k, .workers = workers_new(KAFKA_WORKERS_MAX) };
	conns_limit(&s->conns, o->connections_max, k->logins);
	pthread_mutex_init(&s->conns.lock, NULL);
	pthread_cond_init(&s->conns.is_empty, NULL);
	for (unsigned i = 0; i < k->listeners.cnt; i++)
		has_tls |= k->entrances[i]->has_tls;
	if (has_tls)
		s->conns.tls = tls_server_new(ret_why, why_len);
	if ((!has_tls || s->conns.tls) && s->conns.workers && start_loops(s))
		return s;
	server_free(s);
	return NULL;
}
