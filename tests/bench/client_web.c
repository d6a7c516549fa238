/*
 * The HTTP load generator. It uses keep-alive connections with one request in flight on each. One
 * thread serves all connections, so that the client uses as little CPU as possible.
 */
#include "tests/bench/client.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

enum { ANSWER_MAX = 4 << 20 };

struct link {
	int fd;
	uint64_t begin_ns;
	char *answer; /* the bytes received so far */
	size_t len;
};

struct post {
	char *text; /* header and body */
	size_t len, cnt;
};

/* Builds a request with --size bytes of messages of --line bytes each, and at least one message. */
static struct post post_new(const struct opts *opts, const char *path)
{
	size_t cnt = opts->size > opts->line_len ? opts->size / opts->line_len : 1;
	size_t body_max = cnt * (opts->line_len + 32) + 1, len = 0, head;
	char *body = malloc(body_max), *text = malloc(body_max + 1000);

	if (!body || !text)
		die(ENOMEM, "request", "");
	for (size_t i = 0; i < cnt; i++) {
		len += (size_t)sprintf(body + len, "{\"value\":\"");
		memset(body + len, 'a' + (int)(i % 26), opts->line_len - 1);
		len += opts->line_len - 1;
		len += (size_t)sprintf(body + len, cnt > 1 ? "\"}\n" : "\"}");
	}
	head = (size_t)snprintf(text, 1000,
				"POST /%.500s HTTP/1.1\r\nHost: 127.0.0.1\r\n"
				"Content-Type: application/%sjson\r\nContent-Length: %zu\r\n\r\n",
				path, cnt > 1 ? "x-nd" : "", len);
	memcpy(text + head, body, len);
	free(body);
	return (struct post){ text, head + len, cnt };
}

static void link_open(struct link *l, uint16_t port, int epoll_fd)
{
	struct sockaddr_in address = { .sin_family = AF_INET,
				       .sin_port = htons(port),
				       .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
	struct epoll_event ev = { .events = EPOLLIN, .data.ptr = l };
	int one = 1;

	l->fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	l->answer = malloc(ANSWER_MAX + 1);
	if (l->fd < 0 || !l->answer ||
	    connect(l->fd, (struct sockaddr *)&address, sizeof(address)) ||
	    setsockopt(l->fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof(one)) ||
	    epoll_ctl(epoll_fd, EPOLL_CTL_ADD, l->fd, &ev))
		die(errno, "connect", "");
}

static void link_ask(struct link *l, const struct post *p)
{
	l->begin_ns = now_ns();
	l->len = 0;
	for (size_t done = 0; done < p->len;) {
		ssize_t n = send(l->fd, p->text + done, p->len - done, MSG_NOSIGNAL);

		if (n < 0)
			die(errno, "send", "");
		done += (size_t)n;
	}
}

/* Reads more of the response. Returns true if the response is complete. */
static bool link_read(struct link *l)
{
	ssize_t n = recv(l->fd, l->answer + l->len, ANSWER_MAX - l->len, 0);
	const char *end, *length;

	if (n <= 0)
		die(n ? errno : ECONNRESET, "recv", "");
	l->len += (size_t)n;
	l->answer[l->len] = 0;
	end = strstr(l->answer, "\r\n\r\n");
	if (!end)
		return false;
	if (!strncmp(l->answer, "HTTP/1.1 204", 12))
		return true;
	if (strncmp(l->answer, "HTTP/1.1 201", 12))
		die(EPROTO, "", end + 4);
	length = strstr(l->answer, "Content-Length: ");
	return length && l->len >= (size_t)(end + 4 - l->answer) + strtoul(length + 16, NULL, 10);
}

/* --path PORT/PATH */
void run_post(const struct opts *opts)
{
	char *path;
	uint16_t port = (uint16_t)strtoul(opts->path, &path, 10);
	struct link *links = calloc(opts->writers, sizeof(*links));
	struct hist *hist = shared_new(sizeof(*hist));
	struct post post = post_new(opts, path + (*path == '/'));
	int epoll_fd = epoll_create1(EPOLL_CLOEXEC);
	uint64_t begin_ns, end_ns, ops = 0;

	if (!links || epoll_fd < 0)
		die(errno, "epoll", "");
	for (uint32_t i = 0; i < opts->writers; i++)
		link_open(&links[i], port, epoll_fd);
	begin_ns = now_ns();
	end_ns = begin_ns + (uint64_t)(opts->seconds * 1e9);
	for (uint32_t i = 0; i < opts->writers; i++)
		link_ask(&links[i], &post);
	for (uint32_t left = opts->writers; left;) {
		struct epoll_event ready[64];
		int cnt = epoll_wait(epoll_fd, ready, 64, -1);

		for (int i = 0; i < cnt; i++) {
			struct link *l = ready[i].data.ptr;

			if (!link_read(l))
				continue;
			hist_put(hist, now_ns() - l->begin_ns);
			ops += post.cnt;
			if (now_ns() < end_ns)
				link_ask(l, &post);
			else
				left--;
		}
	}
	printf("{\"ops\":%lu,\"seconds\":%.6f", ops, (double)(now_ns() - begin_ns) / 1e9);
	hist_print(hist);
	printf("}\n");
	free(post.text);
	free(links);
}
