/*
 * `topicfs backup`: writes the command of that name, and follows cluster/backup until a run that
 * began afterward has finished. The broker decides (daemon/tiering/tiering_backup.c).
 */
#include "lib/base/clock.h"
#include "programs/cli/commands.h"
#include "programs/cli/find_mount.h"
#include "programs/cli/reach.h"
#include "shared/client/text.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>

#define POLL_MIN_MS 20
#define POLL_MAX_MS 1000
/* A broker that restarts, or another gateway, must respond within this time. */
#define OUTAGE_MS 30000

struct waiting {
	struct mount mount;
	struct refusal refusal;
	struct buf text;
	char process[32]; /* the broker process that was asked */
	uint64_t earlier; /* its runs that began before this command */
	char shown[128];
};

static const struct {
	const char *word, *text;
} explanations[] = {
	{ "not-tiered", "does not use tiered storage; set remote.storage.enable to true, or to "
			"false to leave it out" },
	{ "offline", "has no leader" },
	{ "not-uploaded", "its leader has not finished the upload; see that broker's errors" },
	{ "lost", "the object store has lost records that the leader cannot upload again" },
	{ "records-missing", "records are missing" },
	{ "uploads-suspended", "uploads are suspended; see topicfs health" },
	{ "no-quorum", "the broker has no contact with a controller" },
	{ "store-unavailable", "the object store is unavailable; see topicfs health" },
	{ "snapshots-failing", "the snapshot cannot be written; see topicfs health" },
	{ "timeout", "it makes no progress" },
};

static void explain(struct word w)
{
	for (size_t i = 0; i < ARRAY_CNT(explanations); i++)
		if (word_is(w, explanations[i].word))
			w = word_of(explanations[i].text);
	fprintf(stderr, "%.*s\n", (int)w.len, w.text);
}

static int report(const struct buf *text)
{
	const struct word result = text_value(text_first_line(text), "result");
	unsigned tiered_cnt = 0;
	struct word line;

	for (size_t pos = 0; text_line(text, &pos, &line);) {
		const struct word topic = text_value(line, "topic");
		const struct word partition = text_value(line, "partition");

		tiered_cnt += word_is(text_value(line, "state"), "tiered");
		if (word_is(text_value(line, "state"), "opted-out"))
			printf("%.*s: has opted out of the backup\n", (int)topic.len, topic.text);
		if (!text_value(line, "missing").len)
			continue;
		fprintf(stderr, "%.*s%s%.*s: ", (int)topic.len, topic.text,
			partition.len ? "-" : "", (int)partition.len, partition.text);
		explain(text_value(line, "missing"));
	}
	if (word_is(result, "complete")) {
		printf("the backup is complete: %u topic%s\n", tiered_cnt,
		       tiered_cnt == 1 ? "" : "s");
		return fflush(stdout) ? EXIT_FAILURE : EXIT_SUCCESS;
	}
	/* The result must be the last line if both streams go to one file. */
	fflush(stdout);
	fputs("topicfs backup: the backup is incomplete: ", stderr);
	explain(result);
	return EXIT_FAILURE;
}

static void show_progress(struct waiting *w)
{
	const struct word first = text_first_line(&w->text);
	char now[sizeof(w->shown)] = "writing a snapshot";
	uint64_t pending = 0;
	struct word line;

	for (size_t pos = 0; text_line(&w->text, &pos, &line);)
		pending += word_uint(text_value(line, "pending_bytes"));
	if (word_is(text_value(first, "state"), "uploads"))
		snprintf(now, sizeof(now), "%.1f MiB uploaded, %.1f MiB pending, brokers busy: %u",
			 (double)word_uint(text_value(first, "uploaded_bytes")) / MIB,
			 (double)pending / MIB,
			 (unsigned)word_uint(text_value(first, "awaited_brokers")));
	if (strcmp(now, w->shown) != 0)
		fprintf(stderr, "progress: %s\n", now);
	memcpy(w->shown, now, sizeof(now));
}

/* Returns 1 if the result is there, 0 if it is not, or -1 after a failure. */
static int ask(struct waiting *w)
{
	struct word line, process;

	w->refusal = (struct refusal){ 0 };
	buf_reset(&w->text);
	if (!mount_read(&w->mount, &w->text, &w->refusal, "cluster/backup"))
		return -1;
	line = text_first_line(&w->text);
	process = text_value(line, "process");
	if (!word_is(process, w->process)) {
		snprintf(w->process, sizeof(w->process), "%.*s", (int)process.len, process.text);
		w->earlier = word_uint(text_value(line, "started"));
	}
	if (word_uint(text_value(line, "finished")) > w->earlier)
		return 1;
	if (word_uint(text_value(line, "started")) == w->earlier &&
	    !mount_write_str(&w->mount, "backup\n", &w->refusal, "cluster/control"))
		return -1;
	show_progress(w);
	return 0;
}

static bool is_outage(int err)
{
	return err == ECONNABORTED || err == ENOTCONN || err == EHOSTUNREACH || err == ETIMEDOUT ||
	       err == ECONNREFUSED;
}

int cmd_backup(const char *broker, const struct bridge_options *bridge)
{
	struct waiting w = { 0 };
	char found[PATH_MAX] = "";
	const char *fault = broker ? NULL : find_mount(bridge, found, sizeof(found));
	int64_t answered_ms = 0;
	int r = -1;

	if (!fault && reach_broker(&w.mount, *found ? found : broker, bridge, &w.refusal))
		r = 0;
	for (int pause_ms = POLL_MIN_MS; !r; pause_ms = MIN(pause_ms * 3 / 2, POLL_MAX_MS)) {
		r = ask(&w);
		if (r >= 0)
			answered_ms = clock_read_ms(CLOCK_MONOTONIC);
		else if (answered_ms && is_outage(w.refusal.err) &&
			 clock_read_ms(CLOCK_MONOTONIC) - answered_ms < OUTAGE_MS)
			r = 0;
		poll(NULL, 0, r ? 0 : pause_ms);
	}
	if (r < 0)
		fprintf(stderr, "topicfs backup: %s\n", fault ?: w.refusal.detail);
	r = r < 0 ? EXIT_FAILURE : report(&w.text);
	buf_fini(&w.text);
	return r;
}
