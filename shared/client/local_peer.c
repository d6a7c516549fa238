#include "shared/client/local_peer.h"

#include "lib/net/address.h"

#include <pthread.h>
#include <unistd.h>

/* A process is one gateway. The socket stays open, so that the check works even if no descriptor is
 * left. The lock pairs each question with its response. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static int asker = -1;

int local_peer_restrict(int listen_fd)
{
	struct address own, none;
	int r = address_of(listen_fd, &own);
	uid_t uid;

	if (r)
		return r;
	asker = address_open_asker();
	none = (struct address){ .any.sa_family = own.any.sa_family, .len = own.len };
	return asker < 0 ? asker : address_ask(asker, &own, &none, &uid);
}

static int find_owner(int fd, uid_t *ret)
{
	struct address own, peer;
	int r = address_of_peer(fd, &peer) ?: address_of(fd, &own);

	if (r)
		return r;
	pthread_mutex_lock(&lock);
	r = address_ask(asker, &peer, &own, ret);
	pthread_mutex_unlock(&lock);
	return r;
}

bool local_peer_is_admitted(int fd, char ret_why[SENTENCE_MAX])
{
	uid_t uid = 0;
	int r;

	if (asker < 0)
		return true;
	r = find_owner(fd, &uid);
	if (!r && (!uid || uid == geteuid()))
		return true;
	if (r)
		sentence_refuse(ret_why,
				"the client has closed its socket or is in another network "
				"namespace, so its user is unknown; start the gateway with "
				"--users or --anonymous");
	else
		sentence_refuse(
			ret_why,
			"a gateway without logins serves only its own user and root, not uid "
			"%u; start it with --users or --anonymous",
			uid);
	return false;
}
