/* A thin mount's startup, event loop and shutdown. */
#include "fusefs/thin/thin_impl.h"

#include "fusefs/lock.h"

#include <stdio.h>
#include <sys/epoll.h>
#include <time.h>
#include <unistd.h>

#define TICK_MS 50
/* How long a mount that stops waits for its closes. */
#define DRAIN_MS 5000
#define EVENTS_MAX 64

static void read_clock(struct thin_mount *m)
{
	struct timespec now;

	clock_gettime(CLOCK_MONOTONIC, &now);
	m->now_ms = now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

static int listen_to(struct thin_mount *m, int fd, void *tag)
{
	struct epoll_event event = { .events = EPOLLIN, .data.ptr = tag };

	return epoll_ctl(m->epoll_fd, EPOLL_CTL_ADD, fd, &event) ? -errno : 0;
}

static void take_requests(struct thin_mount *m)
{
	int r = 1;

	for (unsigned i = 0; i < EVENTS_MAX && r > 0; i++)
		r = session_step(m->session);
	if (m->has_interrupted_lock)
		tm_locks_end_waits(m, false);
	if (r >= 0)
		return;
	m->end = r;
	m->is_stopping = true;
}

static int timeout_ms(const struct thin_mount *m, int next_ms)
{
	if (!list_is_empty(&m->due))
		return 0;
	return m->is_stopping || !list_is_empty(&m->later) ? TICK_MS : next_ms;
}

static void run_round(struct thin_mount *m)
{
	struct epoll_event events[EVENTS_MAX];
	const int refresh_ms = tm_recovery_step(m);
	const int watch_ms = m->watches ? tm_watch_step(m) : -1;
	const int cnt = epoll_wait(m->epoll_fd, events, EVENTS_MAX,
				   timeout_ms(m, watch_ms < 0 ? refresh_ms : watch_ms));

	read_clock(m);
	for (int i = 0; i < cnt; i++) {
		if (events[i].data.ptr == m) {
			take_requests(m);
		} else if (events[i].data.ptr) {
			tm_channel_on_event(events[i].data.ptr);
		} else {
			m->is_stopping = true;
			epoll_ctl(m->epoll_fd, EPOLL_CTL_DEL, m->host.signal_fd, NULL);
		}
	}
	if (m->now_ms >= m->tick_ms) {
		m->tick_ms = m->now_ms + TICK_MS;
		list_put_all(&m->due, &m->later);
	}
	tm_channels_advance(m);
}

static void on_root(struct tm_call *c, const struct thin_response *a)
{
	struct thin_mount *m = c->m;

	if (a->base.err && a->base.message.len)
		snprintf(m->why->text, sizeof(m->why->text), "%.*s", (int)a->base.message.len,
			 a->base.message.text);
	tm_node_set_attr(&m->root, a);
	m->start_err = a->base.err;
	m->why = NULL;
}

static int log_in(struct thin_mount *m, struct session_why *why)
{
	const struct thin_request q = { .base.op = FILES_STAT };
	struct tm_call *c = tm_call_new(m, NULL, "", &q, on_root);

	if (!c)
		return -ENOMEM;
	m->why = why;
	tm_call_start(c, NULL);
	while (m->why && !m->is_stopping)
		run_round(m);
	/* `df` omits a file system without a size. */
	if (!m->start_err)
		tm_refresh_space(m);
	return m->is_stopping ? -EINTR : m->start_err;
}

static void on_request(void *mount, const void *message)
{
	tm_assume_on_request(mount, message);
	tm_watch_on_request(mount, message);
}

static int mount_session(struct thin_mount *m, struct session_why *why)
{
	struct fuse_lowlevel_ops ops = { 0 };
	const struct session_thin thin = { .ops = &ops,
					   .userdata = m,
					   .on_request = on_request,
					   .allows_others = m->host.allows_others };
	int r;

	tm_names_set_ops(&ops);
	tm_listings_set_ops(&ops);
	tm_files_set_ops(&ops);
	tm_locks_set_ops(&ops);
	r = tm_watch_start(m, &ops);
	if (!r)
		r = session_mount_thin(&thin, m->host.dir, &m->session, why);
	if (r)
		return r;
	m->se = session_fuse(m->session);
	return listen_to(m, session_fd(m->session), m);
}

int thin_mount_new(const struct thin_mount_host *host, struct thin_mount **ret,
		   struct session_why *why)
{
	struct thin_mount *m = calloc(1, sizeof(*m));
	int r;

	if (!m)
		return -ENOMEM;
	m->host = *host;
	m->hooks = &tm_recovery_hooks;
	m->root = (struct tm_node){ .id = FUSE_ROOT_ID, .path = "", .is_directory = true };
	list_init(&m->root.files);
	list_init(&m->channels);
	list_init(&m->idle);
	list_init(&m->due);
	list_init(&m->later);
	list_init(&m->barriers);
	list_init(&m->resuming);
	read_clock(m);
	m->locks = lock_new(LOCK_CNT_MAX);
	m->epoll_fd = epoll_create1(EPOLL_CLOEXEC);
	r = m->epoll_fd < 0 ? -errno : m->locks ? listen_to(m, host->signal_fd, NULL) : -ENOMEM;
	if (!r)
		r = log_in(m, why);
	if (!r)
		r = mount_session(m, why);
	if (r)
		thin_mount_free(m);
	else
		*ret = m;
	return r;
}

int thin_mount_serve(struct thin_mount *m)
{
	int64_t until_ms;

	while (!m->is_stopping)
		run_round(m);
	until_ms = m->now_ms + DRAIN_MS;
	if (!m->end)
		take_requests(m);
	epoll_ctl(m->epoll_fd, EPOLL_CTL_DEL, session_fd(m->session), NULL);
	/* After an unmount every file has been closed, but the kernel drops its unread RELEASEs. */
	if (m->end == -ENODEV)
		tm_files_release(m);
	else
		tm_files_end_session(m);
	while (!list_is_empty(&m->barriers) && m->now_ms < until_ms)
		run_round(m);
	return m->end == -ENODEV ? 0 : m->end;
}

void thin_mount_free(struct thin_mount *m)
{
	if (!m)
		return;
	tm_channels_free(m);
	tm_locks_end_waits(m, true);
	session_free(m->session);
	tm_files_free(m);
	tm_listings_free(m);
	tm_watch_stop(m);
	tm_nodes_free(m);
	slots_fini(&m->lock_waits);
	lock_free(m->locks);
	if (m->epoll_fd >= 0)
		close(m->epoll_fd);
	free(m);
}
