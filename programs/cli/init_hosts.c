#include "programs/cli/init_hosts.h"

#include "lib/base/clock.h"
#include "lib/base/word_parse.h"

#include <netdb.h>
#include <stdio.h>
#include <strings.h>

#define SILENCE_MS 1000

static void resolve(struct init_broker *b)
{
	/* Each further name would wait for the same name server. */
	static bool is_dns_silent;
	const struct addrinfo hints = { .ai_socktype = SOCK_STREAM,
					.ai_flags = is_dns_silent ? AI_NUMERICHOST : 0 };
	const struct word bare = word_trim(word_of(b->host), "[]");
	const int64_t start_ms = clock_read_ms(CLOCK_MONOTONIC);
	struct address_list *list = &b->addresses;
	char host[sizeof(b->host)];
	struct addrinfo *found;
	int r;

	if (b->is_resolved)
		return;
	b->is_resolved = true;
	snprintf(host, sizeof(host), "%.*s", (int)bare.len, bare.text);
	r = getaddrinfo(host, NULL, &hints, &found);
	is_dns_silent |= r == EAI_AGAIN && clock_read_ms(CLOCK_MONOTONIC) - start_ms >= SILENCE_MS;
	if (r)
		return;
	for (const struct addrinfo *i = found; i && list->cnt < ADDRESS_LIST_MAX; i = i->ai_next) {
		struct address *a = &list->v[list->cnt++];

		a->len = MIN(i->ai_addrlen, (socklen_t)sizeof(a->v6));
		memcpy(&a->v6, i->ai_addr, a->len);
		b->is_here |= address_is_local(a);
	}
	freeaddrinfo(found);
}

bool init_is_same_machine(struct init_broker *a, struct init_broker *b)
{
	if (!strcasecmp(a->host, b->host))
		return true;
	/* Only the gateways of a name listen on all addresses. */
	if (!a->has_name && !b->has_name)
		return false;
	resolve(a);
	resolve(b);
	for (unsigned i = 0; i < a->addresses.cnt; i++)
		if (address_list_find(&b->addresses, &a->addresses.v[i]) >= 0)
			return true;
	return a->is_here && b->is_here;
}
