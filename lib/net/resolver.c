#include "lib/net/resolver.h"
#include "lib/io/thread.h"

#include "lib/base/list.h"

#include <errno.h>
#include <fcntl.h>
#include <netdb.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

struct resolver {
	int read_fd, write_fd; /* owned; a socket pair that carries struct resolution */
	struct list in_flight; /* struct lookup */
};

struct lookup {
	struct list link;
	struct address_name name;
};

/* Owned by the thread. */
struct job {
	int fd;
	struct resolution result;
};

/* ---- The thread ---- */

static void add_address(struct resolution *result, const struct addrinfo *info)
{
	struct address a = { .len = info->ai_addrlen };

	if ((info->ai_family != AF_INET && info->ai_family != AF_INET6) || a.len > sizeof(a.v6))
		return;
	memcpy(&a.v6, info->ai_addr, a.len);
	if (info->ai_family == AF_INET6)
		a.v6.sin6_port = htons(result->name.port);
	else
		a.v4.sin_port = htons(result->name.port);
	if (result->found.cnt < ADDRESS_LIST_MAX && address_list_find(&result->found, &a) < 0)
		result->found.v[result->found.cnt++] = a;
}

static void *run_job(void *arg)
{
	const struct addrinfo hints = { .ai_socktype = SOCK_STREAM };
	struct job *job = arg;
	struct resolution *result = &job->result;
	struct addrinfo *all = NULL;

	result->err = getaddrinfo(result->name.host, NULL, &hints, &all);
	for (const struct addrinfo *info = all; info; info = info->ai_next)
		add_address(result, info);
	if (all)
		freeaddrinfo(all);
	/* A lost result would block this name for good. EPIPE means that the resolver was freed. */
	while (send(job->fd, result, sizeof(*result), MSG_NOSIGNAL) < 0 &&
	       (errno == EINTR || errno == ENOBUFS || errno == ENOMEM))
		continue;
	close(job->fd);
	free(job);
	return NULL;
}

/* The thread takes the job on success. It blocks all signals, which the event loop handles. */
static int start_thread(struct job *job)
{
	pthread_t thread;
	int r = thread_start(&thread, run_job, job);

	if (!r)
		pthread_detach(thread);
	return r;
}

/* ---- The caller ---- */

int resolver_open(struct resolver **ret)
{
	struct resolver *r;
	int fds[2];

	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, fds))
		return -errno;
	r = malloc(sizeof(*r));
	if (!r) {
		close(fds[0]);
		close(fds[1]);
		return -ENOMEM;
	}
	*r = (struct resolver){ .read_fd = fds[0], .write_fd = fds[1] };
	list_init(&r->in_flight);
	*ret = r;
	return 0;
}

void resolver_free(struct resolver *r)
{
	if (!r)
		return;
	LIST_FOREACH_SAFE(pos, tmp, &r->in_flight)
		free(LIST_ENTRY(pos, struct lookup, link));
	close(r->read_fd);
	close(r->write_fd);
	free(r);
}

int resolver_fd(const struct resolver *r)
{
	return r->read_fd;
}

static struct lookup *find_lookup(const struct resolver *r, const struct address_name *name)
{
	LIST_FOREACH_ENTRY(struct lookup, l, &r->in_flight, link)
		if (address_name_is_equal(&l->name, name))
			return l;
	return NULL;
}

int resolver_start(struct resolver *r, const struct address_name *name)
{
	struct lookup *l;
	struct job *job;
	int err = -ENOMEM;

	if (find_lookup(r, name))
		return 0;
	l = calloc(1, sizeof(*l));
	job = calloc(1, sizeof(*job));
	if (!l || !job)
		goto free_both;
	l->name = job->result.name = *name;
	job->fd = fcntl(r->write_fd, F_DUPFD_CLOEXEC, 0);
	if (job->fd < 0) {
		err = -errno;
		goto free_both;
	}
	err = start_thread(job);
	if (!err) {
		list_put(&r->in_flight, &l->link);
		return 0;
	}
	close(job->fd);
free_both:
	free(job);
	free(l);
	return err;
}

bool resolver_next(struct resolver *r, struct resolution *ret)
{
	struct lookup *l;

	if (recv(r->read_fd, ret, sizeof(*ret), MSG_DONTWAIT) != (ssize_t)sizeof(*ret))
		return false;
	l = find_lookup(r, &ret->name);
	ASSERT(l);
	list_remove(&l->link);
	free(l);
	return true;
}
