/*
 * Host names, of the peers and of this broker.
 *
 * Every round of connection attempts starts a lookup, but does not wait for it. The round uses the
 * addresses of the previous lookup, so brokers can reconnect while the name server is down. If the
 * lookup returns other addresses, a new round starts at once. A stale address is harmless, because
 * the handshake checks the peer's node ID.
 *
 * A broker whose own address is a name listens on every local address of that name. It repeats the
 * lookup until there is one. Until then it connects to no peer, since no peer could respond.
 */
#include "lib/net/tcp_impl.h"

#include "lib/base/log.h"

#include <netdb.h>
#include <stdio.h>

/* The interval between lookups of this broker's name. */
#define OWN_RETRY_MS 250

/* Copies the addresses that may be used. If there are none, returns the reason. */
static const char *select_allowed(const struct tcp *t, const struct resolution *r,
				  struct address_list *ret)
{
	ret->cnt = 0;
	for (unsigned i = 0; i < r->found.cnt; i++)
		if (t->tls || address_is_loopback(&r->found.v[i]))
			ret->v[ret->cnt++] = r->found.v[i];
	if (ret->cnt)
		return NULL;
	return r->found.cnt ? "it is not a loopback address, so it requires --certs"
			    : gai_strerror(r->err ? r->err : EAI_NONAME);
}

/* Whether the reason differs from the one that was logged last. */
static bool is_new_reason(char logged[REASON_MAX], const char *reason)
{
	if (!strncmp(logged, reason, REASON_MAX - 1))
		return false;
	snprintf(logged, REASON_MAX, "%s", reason);
	return true;
}

/* ---- Peers ---- */

static void log_unresolved(struct peer *p, const char *reason)
{
	char name[32];

	if (!is_new_reason(p->unresolved, reason))
		return;
	snprintf(name, sizeof(name), p->node ? "broker %u" : "a broker", p->node);
	LOG_AT(LOG_INFO, name, 0, "cannot use the host name %s: %s; retrying", p->name.host,
	       reason);
}

void names_look_up(struct tcp *t, struct peer *p)
{
	int r = *p->name.host ? resolver_start(t->resolver, &p->name) : 0;

	if (r)
		log_unresolved(p, strerror(-r));
}

static bool is_same_set(const struct address_list *a, const struct address_list *b)
{
	for (unsigned i = 0; i < a->cnt; i++)
		if (address_list_find(b, &a->v[i]) < 0)
			return false;
	return a->cnt == b->cnt;
}

static void on_peer_resolved(struct tcp *t, struct peer *p, const struct resolution *r)
{
	struct address_list allowed;
	const char *reason = select_allowed(t, r, &allowed);

	if (reason)
		log_unresolved(p, reason);
	else
		*p->unresolved = '\0';
	/* Only these two errors state that the previous addresses are no longer valid. */
	if ((r->err && r->err != EAI_NONAME && r->err != EAI_NODATA) ||
	    is_same_set(&allowed, &p->addresses))
		return;
	if (allowed.cnt && p->out && p->out->state != CONTACT_UP &&
	    address_list_find(&allowed, &p->out->address) < 0)
		contact_close(t, p->out, 0);
	p->addresses = allowed;
	p->is_missed = false;
	tcp_redial(t, p);
}

/* ---- This broker ---- */

static void retry_own(struct tcp *t, const char *reason)
{
	if (is_new_reason(t->unresolved, reason))
		LOG_AT(LOG_WARN, "network", 0, "cannot listen on %s:%u yet: %s; retrying",
		       t->name.host, t->name.port, reason);
	t->look_up_ms = t->now_ms + OWN_RETRY_MS;
	tcp_due(t, t->look_up_ms);
}

void names_tick(struct tcp *t)
{
	int r;

	if (t->look_up_ms > t->now_ms) {
		tcp_due(t, t->look_up_ms);
		return;
	}
	t->look_up_ms = INT64_MAX;
	r = resolver_start(t->resolver, &t->name);
	if (r)
		retry_own(t, strerror(-r));
}

static void on_own_resolved(struct tcp *t, const struct resolution *r)
{
	char sentence[SENTENCE_MAX], where[ADDRESS_TEXT_MAX];
	struct address_list allowed;
	const char *reason = select_allowed(t, r, &allowed);
	struct address a;

	if (reason || tcp_listen(t, &allowed, sentence)) {
		retry_own(t, reason ? reason : sentence);
		return;
	}
	t->look_up_ms = INT64_MAX;
	for (unsigned i = 0; i < t->listen_cnt; i++) {
		if (address_of(t->listen_fds[i], &a))
			continue;
		address_print(&a, where);
		LOG_AT(LOG_INFO, "network", 0, "listening on %s as %s", where, t->name.host);
	}
	LIST_FOREACH(pos, &t->peers)
		tcp_redial(t, LIST_ENTRY(pos, struct peer, link));
}

void names_on_resolved(struct tcp *t)
{
	struct resolution r;

	while (resolver_next(t->resolver, &r)) {
		if (!t->listen_cnt && address_name_is_equal(&r.name, &t->name))
			on_own_resolved(t, &r);
		LIST_FOREACH_ENTRY(struct peer, p, &t->peers, link)
			if (address_name_is_equal(&r.name, &p->name))
				on_peer_resolved(t, p, &r);
	}
}
