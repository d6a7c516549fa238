#include "programs/kafka/route.h"

#include "shared/client/tunnel.h"
#include "shared/client/user.h"

#include <errno.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/statvfs.h>
#include <unistd.h>

struct route {
	pthread_mutex_t lock; /* guards path and socket_id */
	char path[PATH_MAX];  /* "": unknown */
	uint64_t socket_id;
	atomic_int last_err;
};

struct route *route_new(void)
{
	struct route *r = calloc(1, sizeof(*r));

	if (r)
		pthread_mutex_init(&r->lock, NULL);
	return r;
}

void route_free(struct route *r)
{
	if (!r)
		return;
	pthread_mutex_destroy(&r->lock);
	free(r);
}

static int connect_to(const struct kafka *k, const char *path)
{
	const int size = k->budget->socket_bytes;
	int fd = mount_connect_path(path, SOCK_NONBLOCK);

	if (fd >= 0 && setsockopt(fd, SOL_SOCKET, SO_SNDBUFFORCE, &size, sizeof(size)))
		setsockopt(fd, SOL_SOCKET, SO_SNDBUF, &size, sizeof(size));
	return fd;
}

int route_connect(const struct kafka *k, struct dial *d)
{
	struct route *r = k->route;
	char path[PATH_MAX];

	*d = (struct dial){ 0 };
	if (k->mount.is_socket)
		return connect_to(k, k->mount.dir);
	pthread_mutex_lock(&r->lock);
	memcpy(path, r->path, strlen(r->path) + 1);
	d->socket_id = r->socket_id;
	pthread_mutex_unlock(&r->lock);
	return *path ? connect_to(k, path) : -ENOENT;
}

static int open_tunnel(const struct kafka *k, struct dial *d)
{
	*d = (struct dial){ .is_tunnel = true };
	return tunnel_open(k->mount.dir);
}

int route_locate(const struct kafka *k, struct dial *d)
{
	struct route *r = k->route;
	char path[PATH_MAX];
	struct statvfs st;
	uint64_t id;
	int fd;

	if (k->mount.is_socket)
		return route_connect(k, d);
	/* The broker would accept writes, because it does not know of a read-only bind mount. */
	if (!statvfs(k->mount.dir, &st) && st.f_flag & ST_RDONLY)
		return -EROFS;
	if (mount_find_socket(&k->mount, path, &id) || (d->is_rejected && d->socket_id == id))
		return open_tunnel(k, d);
	pthread_mutex_lock(&r->lock);
	memcpy(r->path, path, strlen(path) + 1);
	r->socket_id = id;
	pthread_mutex_unlock(&r->lock);
	*d = (struct dial){ .socket_id = id };
	fd = connect_to(k, path);
	return fd >= 0 || fd == -EAGAIN ? fd : open_tunnel(k, d);
}

int route_greet(const struct client *c, const struct dial *d, int fd)
{
	struct socket_hello hello = { .service = SOCKET_KAFKA,
				      .socket_id = d->socket_id,
				      .reads_ahead = true,
				      .may_release = d->may_release };
	const struct user *u = c->user;
	struct buf out = { 0 };
	int r;

	PRE(!login_is_missing(c));
	/* A gateway without root has tokens only for its own user, and may not name any user. */
	hello.has_user = u && (!geteuid() || u->uid != geteuid());
	if (hello.has_user)
		hello.user = (struct identity){ u->uid, u->gid, u->groups, (uint32_t)u->group_cnt };
	hello.is_anonymous = login_is_anonymous(c);
	hello.umask = c->kafka->umask;
	if (c->kafka->is_placed)
		snprintf(hello.place, sizeof(hello.place), "%s", c->kafka->place);
	client_print_address(c, hello.address);
	snprintf(hello.listener, sizeof(hello.listener), "%s", c->listener);
	snprintf(hello.peer, sizeof(hello.peer), "%s", c->peer);
	socket_put_hello(&out, &hello);
	r = buf_err(&out);
	for (size_t pos = 0; !r && pos < out.len;) {
		ssize_t len = write(fd, out.data + pos, out.len - pos);

		if (len <= 0)
			r = len ? -errno : -EIO;
		else
			pos += (size_t)len;
	}
	buf_fini(&out);
	return r;
}

void route_report(const struct kafka *k, int err, struct word message)
{
	if (atomic_exchange(&k->route->last_err, err) == err || !err)
		return;
	if (!message.len)
		message = word_of(err == -EROFS ? "it is mounted read-only"
				  : err == -EPERM && !k->mount.is_socket
					  ? "a thin mount has no socket"
					  : strerror(-err));
	fprintf(stderr, "topicfs kafka: cannot connect to the broker of %s: %.*s\n", k->mount.dir,
		(int)message.len, message.text);
}
