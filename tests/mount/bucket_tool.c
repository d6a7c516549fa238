/*
 * Drives the real object store client for tests/lib/buckets.py. The arguments are broker settings.
 * Each line of the input is a command with tab-separated fields:
 *
 *   ID OP FLAGS KEY POS LEN ARG   submits a request. OP is a number, FLAGS has "u" for urgent and
 * "p" for a probe, and ARG is the body's file or the key to list after. ID cancel cancels it ID
 * counts                     prints the requests, failures and bytes by operation
 *
 * A result is the line "ID ERRNO HAS_MORE OBJECT_LEN LEN WHY", followed by LEN bytes.
 */
#include "daemon/bucket/client.h"
#include "daemon/config/config.h"

#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>

struct call {
	struct bucket_req req;
	struct list link;
	unsigned long id;
	char after[BUCKET_KEY_MAX + 1];
};

static void call_free(struct call *c)
{
	list_remove(&c->link);
	buf_fini(&c->req.data);
	free(c);
}

static void on_done(struct bucket_req *req)
{
	struct call *c = CONTAINER_OF(req, struct call, req);
	size_t len = req->op == BUCKET_PUT ? 0 : req->data.len;

	printf("%lu\t%d\t%d\t%" PRIu64 "\t%zu\t%s\n", c->id, -req->err, req->has_more,
	       req->object_len, len, req->why);
	if (len)
		fwrite(req->data.data, 1, len, stdout);
	call_free(c);
}

static void read_body(const char *path, struct buf *b)
{
	FILE *f = fopen(path, "re");
	char chunk[65536];

	ASSERT(f);
	while (!feof(f)) {
		buf_put(b, chunk, fread(chunk, 1, sizeof(chunk), f));
		ASSERT(!ferror(f));
	}
	fclose(f);
}

static void submit(struct bucket *b, struct list *calls, unsigned long id, char **fields)
{
	struct call *c = calloc(1, sizeof(*c));

	ASSERT(c && fields[6]);
	c->id = id;
	c->req = (struct bucket_req){ .op = (enum bucket_op)strtoul(fields[1], NULL, 10),
				      .is_urgent = strchr(fields[2], 'u'),
				      .is_probe = strchr(fields[2], 'p'),
				      .pos = strtoull(fields[4], NULL, 10),
				      .len = strtoull(fields[5], NULL, 10),
				      .after = *fields[6] ? c->after : NULL,
				      .done = on_done };
	snprintf(c->req.key, sizeof(c->req.key), "%s", fields[3]);
	snprintf(c->after, sizeof(c->after), "%s", fields[6]);
	if (c->req.op == BUCKET_PUT)
		read_body(fields[6], &c->req.data);
	list_put(calls, &c->link);
	/* ID 0 waits as a command-line tool does. */
	if (id)
		bucket_submit(b, &c->req);
	else if (bucket_call(b, &c->req) <= 0)
		on_done(&c->req);
}

static void execute(struct bucket *b, struct list *calls, char *line)
{
	unsigned long id = strtoul(line, NULL, 10);
	char *fields[7];

	for (size_t i = 0; i < ARRAY_CNT(fields); i++)
		fields[i] = strsep(&line, "\t\n");
	ASSERT(fields[1]);
	if (!strcmp(fields[1], "counts")) {
		printf("%lu\t0\t0\t0\t0\t", id);
		for (unsigned op = 0; op < BUCKET_OP_CNT; op++)
			printf("%" PRIu64 " %" PRIu64 " %" PRIu64 " ", b->requests[op],
			       b->failures[op], b->bytes[op]);
		printf("\n");
	} else if (!strcmp(fields[1], "cancel")) {
		LIST_FOREACH(pos, calls) {
			struct call *c = LIST_ENTRY(pos, struct call, link);

			if (c->id == id) {
				bucket_cancel(b, &c->req);
				call_free(c);
				break;
			}
		}
	} else {
		submit(b, calls, id, fields);
	}
}

int main(int argc, char **argv)
{
	struct pollfd fds[] = { { .events = POLLIN }, { .events = POLLIN } };
	char line[8192], sentence[SENTENCE_MAX];
	struct bucket_settings settings;
	struct config config;
	struct list calls;
	struct bucket *b;

	config_init(&config);
	for (int i = 1; i < argc; i++) {
		if (config_set(&config, argv[i], strlen(argv[i]), sentence)) {
			fprintf(stderr, "%s\n", sentence);
			return 2;
		}
	}
	config_bucket(&config, &settings);
	if (bucket_open(&settings, &b))
		return 1;
	list_init(&calls);
	fds[1].fd = bucket_fd(b);
	setvbuf(stdin, NULL, _IONBF, 0);
	while (!fflush(stdout) && poll(fds, ARRAY_CNT(fds), -1) > 0) {
		bucket_step(b);
		if (fds[0].revents && !fgets(line, sizeof(line), stdin))
			break;
		if (fds[0].revents)
			execute(b, &calls, line);
	}
	bucket_close(b);
	return 0;
}
