/*
 * topicfs-bucket performs the object store requests of one broker or tool, which starts it
 * (daemon/bucket/process.h). It receives connections on a control socket and serves each
 * one on a thread of its own, with blocking calls. It exits when the control socket closes.
 */
#include "lib/io/bundle.h"
#include "lib/io/priority.h"
#include "lib/io/transfer.h"
#include "programs/bucket/server/directory.h"
#include "programs/bucket/server/s3.h"
#include "shared/bucket/settings.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

/* Far more than a client has. It bounds the threads that are stuck in a hung file system. */
#define CONNECTION_MAX 256

struct server {
	struct bucket_settings settings;
	struct directory directory; /* root is NULL for S3 */
	struct s3 s3;
	atomic_uint connection_cnt;
};

struct connection {
	struct server *server;
	int fd;
	bool is_background;
	struct http_session *session; /* NULL until the first S3 request */
};

static int perform(struct connection *c, struct job *j)
{
	if (!bucket_key_is_valid(j->request.key, j->request.op == BUCKET_LIST))
		return job_fail(j, -EIO, "invalid object key");
	if (c->server->directory.root)
		return directory_perform(&c->server->directory, j);
	if (!c->session)
		c->session = http_session_new();
	if (!c->session)
		return job_fail(j, -ENOMEM, "out of memory");
	return s3_perform(&c->server->s3, c->session, j);
}

static int respond(struct job *j, int err)
{
	uint8_t head[BUCKET_RESPONSE_LEN];
	int r;

	j->response.err = err;
	j->response.attempts = MAX(j->response.attempts, 1);
	/* Every attempt except the last one has failed. A missing object is a valid response. */
	j->response.failures += err && err != -ENOENT;
	j->response.body_len = err ? 0 : j->out.len;
	if (!err)
		*j->response.why = 0;
	bucket_response_encode(&j->response, head);
	r = transfer_send(j->fd, head, sizeof(head));
	return r ? r : transfer_send(j->fd, j->out.data, j->response.body_len);
}

static int serve_request(struct connection *c)
{
	uint8_t head[BUCKET_REQUEST_LEN];
	struct job j = { .fd = c->fd };
	int r = transfer_receive(c->fd, head, sizeof(head));

	if (!r)
		r = bucket_request_decode(head, &j.request);
	/* The connections of readers carry only GETs. */
	if (!r && j.request.op != BUCKET_GET && !c->is_background) {
		c->is_background = true;
		/* Not SCHED_IDLE, with which a busy machine could starve the uploads. */
		priority_lower(PRIORITY_BACKGROUND);
	}
	if (!r)
		r = transfer_receive_buf(c->fd, &j.in, j.request.body_len);
	if (!r)
		r = respond(&j, perform(c, &j));
	buf_fini(&j.in);
	buf_fini(&j.out);
	return r;
}

static void *serve_connection(void *ctx)
{
	struct connection *c = ctx;

	while (!serve_request(c))
		continue;
	close(c->fd);
	http_session_free(c->session);
	atomic_fetch_sub(&c->server->connection_cnt, 1);
	free(c);
	return NULL;
}

static void add_connection(struct server *s, int fd)
{
	struct connection *c = malloc(sizeof(*c));
	pthread_t thread;

	if (c)
		*c = (struct connection){ .server = s, .fd = fd };
	if (atomic_fetch_add(&s->connection_cnt, 1) < CONNECTION_MAX && c &&
	    !pthread_create(&thread, NULL, serve_connection, c)) {
		pthread_detach(thread);
		return;
	}
	fprintf(stderr, "topicfs-bucket: cannot start a thread; %u are running\n",
		atomic_fetch_sub(&s->connection_cnt, 1) - 1);
	close(fd);
	free(c);
}

static int parse_arguments(int argc, char **argv, struct bucket_settings *ret,
			   char ret_sentence[SENTENCE_MAX])
{
	int r = 0;

	/* A broker that has not been reloaded since an upgrade passes fewer settings. */
	if (argc < 4 || argc > 3 + BUCKET_SETTING_CNT || strcmp(argv[1], BUCKET_PROTOCOL) != 0 ||
	    !*argv[3])
		return sentence_refuse(ret_sentence,
				       "only topicfs of the same version can run this program");
	ret->timeout_ms = strtoll(argv[2], NULL, 10);
	for (int i = 0; i < argc - 3 && !r; i++)
		r = bucket_setting_set(&bucket_setting_table[i], ret, argv[3 + i],
				       strlen(argv[3 + i]), ret_sentence);
	return r;
}

/* A terminal signals the whole process group, but the client may need the store until it exits. */
static void set_signals(void)
{
	sigset_t blocked;

	sigemptyset(&blocked);
	sigaddset(&blocked, SIGINT);
	sigaddset(&blocked, SIGHUP);
	sigaddset(&blocked, SIGPIPE);
	sigaddset(&blocked, SIGXFSZ);
	sigprocmask(SIG_SETMASK, &blocked, NULL);
}

int main(int argc, char **argv)
{
	char sentence[SENTENCE_MAX];
	struct server s = { 0 };
	int fd;

	bundle_init();
	if (parse_arguments(argc, argv, &s.settings, sentence)) {
		fprintf(stderr, "topicfs-bucket: %s\n", sentence);
		return 2;
	}
	set_signals();
	priority_lower(PRIORITY_BATCH);
	fcntl(BUCKET_CONTROL_FD, F_SETFD, FD_CLOEXEC);
	s.directory.root = bucket_url_directory(s.settings.url);
	if (!s.directory.root)
		s3_init(&s.s3, &s.settings);
	while ((fd = transfer_receive_fd(BUCKET_CONTROL_FD)) >= 0 || fd == -EMFILE)
		if (fd >= 0)
			add_connection(&s, fd);
	/* Other threads may still be running, so no exit handler may run. */
	_exit(fd != -EPIPE);
}
