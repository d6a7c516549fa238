/*
 * topicfs top: reads health, metrics, cluster/stats and topics/TOPIC/status, and shows the whole
 * cluster's rates. The lag of groups that other brokers coordinate comes from groups/GROUP/lag.
 *
 * A mount whose broker hangs must not hold the terminal: a thread reads, and the main thread waits
 * for it and for signals. Whoever waits in a FUSE request is only ended by the end of its process,
 * which is what Ctrl-C then does.
 */
#include "lib/base/array.h"
#include "lib/base/buf.h"
#include "lib/base/clock.h"
#include "lib/base/limits.h"
#include "lib/base/sort.h"
#include "lib/protocol/lag.h"
#include "programs/cli/commands.h"
#include "programs/cli/find_mount.h"
#include "programs/cli/reach.h"
#include "programs/cli/terminal.h"
#include "programs/cli/top_stats.h"
#include "shared/client/text.h"

#include <errno.h>
#include <limits.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <sys/ioctl.h>
#include <time.h>
#include <unistd.h>

/* A picture that takes longer says that the mount hangs. */
#define ANSWER_MS 10000
/* Topics whose status is read, and that are shown where there is no window. */
#define ROW_MAX 200U
/* Head, blank line and column titles. */
#define HEAD_LINES 5U
#define QUEUE_PREFIX "topicfs_queue_age_seconds{group=\""
#define LAG_PREFIX "topicfs_group_lag_records{group=\""
/* Every broker has this line for every group. */
#define GROUP_PREFIX "topicfs_group_members{group=\""
/* Every node has this line for every topic. */
#define TOPIC_PREFIX "topicfs_topic_segments{topic=\""
#define BUSIEST_MAX 10U
/* The time that the first refresh may spend on the groups of other brokers. */
#define FIRST_LAGS_MS 3000

enum total {
	PARKED,
	FILES,
	FREE,
	RESERVE,
	JOURNAL,
	JOURNAL_USED,
	STARTED,
	QUORUM,
	COORDINATED,
	UNAVAILABLE,
	TOTAL_CNT
};

static const char *const TOTAL_NAMES[TOTAL_CNT] = {
	[PARKED] = "topicfs_requests_parked",
	[FILES] = "topicfs_files_open",
	[FREE] = "topicfs_disk_free_bytes",
	[RESERVE] = "topicfs_disk_reserve_bytes",
	[JOURNAL] = "topicfs_journal_bytes",
	[JOURNAL_USED] = "topicfs_journal_used_bytes",
	[STARTED] = "topicfs_start_timestamp_seconds",
	[QUORUM] = "topicfs_has_quorum",
	[COORDINATED] = "topicfs_groups_coordinated",
	[UNAVAILABLE] = "topicfs_groups_unavailable",
};

struct row {
	char name[TOPIC_NAME_MAX + 1];
	double segments;
	const struct top_traffic *traffic; /* borrowed from top.stats */
	struct status_sum status;
};

struct group_lag {
	char name[NAME_MAX + 1]; /* escaped as in the metrics */
	double records;
	struct lag_sum sum; /* of its `lag` file, if that was read */
};

struct top {
	char mount[4096];
	struct mount broker; /* initialized by the first read, which may block */
	uint32_t interval_ms;
	struct row *rows; /* owned; the busiest first */
	size_t cnt, cap;
	bool is_first; /* nothing was read before */
	double totals[TOTAL_CNT];
	struct top_stats stats;
	int64_t stats_ms; /* when they were requested */
	size_t shown;	  /* rows that fit into the window */
	int done_fd;	  /* the thread's word to the main one */
	int err;	  /* what came of reading */
	const char *failed;
	struct refusal refusal; /* of the last read through a socket */
	struct buf text, health;
	struct buf lags; /* of struct group_lag, largest lag first */
	/* struct group_lag of all groups, now and at the last refresh, by name. `records` is the
	 * total of the group's `lag` file, or -1. */
	struct buf groups, old_groups;
	struct buf queues; /* struct group_lag: the names of the queues in the metrics */
	size_t turn;	   /* the group whose file is read next */
};

/* ---- Reading ---- */

static int read_text(struct top *t, const char *name)
{
	buf_reset(&t->text);
	if (!mount_read(&t->broker, &t->text, &t->refusal, "%s", name))
		return t->refusal.err ? -t->refusal.err : -ECONNREFUSED;
	/* The text can also be read as a string. */
	buf_put_u8(&t->text, 0);
	t->text.len -= !buf_err(&t->text);
	return buf_err(&t->text);
}

static int take_topic(struct top *t, const char *labels)
{
	struct row row = { 0 };

	if (sscanf(labels, "%249[^\"]\"} %lf", row.name, &row.segments) != 2)
		return 0;
	if (ARRAY_RESERVE(t->rows, t->cnt, t->cap, 32))
		return -ENOMEM;
	t->rows[t->cnt++] = row;
	return 0;
}

/* Adds one partition's lag to its group. The lines of a group are adjacent in the metrics. */
static int take_lag(struct buf *all, const char *labels)
{
	const char *end = labels, *value = strrchr(labels, ' ');
	struct group_lag lag = { 0 }, *lags = (struct group_lag *)all->data;
	size_t cnt = all->len / sizeof(lag);

	while (*end && *end != '"')
		end += end[0] == '\\' && end[1] ? 2 : 1;
	if (!value)
		return 0;
	snprintf(lag.name, sizeof(lag.name), "%.*s", (int)(end - labels), labels);
	lag.records = strtod(value, NULL);
	if (cnt && !strcmp(lags[cnt - 1].name, lag.name))
		lags[cnt - 1].records += lag.records;
	else
		buf_put(all, &lag, sizeof(lag));
	return buf_err(all);
}

static int lag_cmp(const void *a, const void *b)
{
	const struct group_lag *x = a, *y = b;

	if (x->records != y->records)
		return x->records < y->records ? 1 : -1;
	return strcmp(x->name, y->name);
}

/* Searches the first len bytes of a buffer that is sorted by name. */
static const struct group_lag *find_lag(const struct buf *all, size_t len,
					const struct group_lag *g)
{
	return len ? bsearch(g, all->data, len / sizeof(*g), sizeof(*g), order_chars) : NULL;
}

/* Fills in the totals of a group's `lag` file. `records` is -1 if the file has no numbers or cannot
 * be read. */
static void read_lag(struct top *t, struct group_lag *g)
{
	char path[NAME_MAX + 16] = "groups/", *to = path + strlen(path);

	g->records = -1;
	for (const char *from = g->name; *from; from++) {
		from += from[0] == '\\' && from[1];
		*to++ = *from;
	}
	memcpy(to, "/lag", sizeof("/lag"));
	if (read_text(t, path))
		return;
	if (lag_sum_up(&t->text, NULL, &g->sum) && g->sum.unknown_cnt < g->sum.cnt)
		g->records = (double)g->sum.lag;
}

/* Adds the groups that have no lag in the metrics. If there is no time to read all their files,
 * they take turns. None is read while a coordinator is missing, because that read would block. */
static int add_other_lags(struct top *t)
{
	struct group_lag *v = (struct group_lag *)t->groups.data;
	size_t cnt = t->groups.len / sizeof(*v), own_len = t->lags.len;
	int64_t end_ms = clock_read_ms(CLOCK_MONOTONIC) +
			 (t->is_first ? FIRST_LAGS_MS : MIN(t->interval_ms / 2, FIRST_LAGS_MS));
	bool may_read = t->totals[QUORUM] > 0 && !t->totals[UNAVAILABLE];

	if (t->totals[COORDINATED] >= (double)cnt)
		cnt = t->groups.len = 0;
	buf_sort(&t->lags, sizeof(struct group_lag), order_chars);
	buf_sort(&t->groups, sizeof(struct group_lag), order_chars);
	buf_sort(&t->queues, sizeof(struct group_lag), order_chars);
	for (size_t i = 0; i < own_len / sizeof(*v); i++) {
		struct group_lag *g = (struct group_lag *)t->lags.data + i, queue = *g;

		if (find_lag(&t->queues, t->queues.len, g))
			read_lag(t, &queue);
		*g = queue.sum.is_queue ? queue : *g;
	}
	for (size_t i = 0, first = t->turn; i < cnt; i++) {
		struct group_lag *g = &v[(first + i) % cnt];
		const struct group_lag *old = find_lag(&t->old_groups, t->old_groups.len, g);

		g->records = -1;
		if (find_lag(&t->lags, own_len, g))
			continue;
		if (may_read && clock_read_ms(CLOCK_MONOTONIC) <= end_ms) {
			read_lag(t, g);
			t->turn = (first + i + 1) % cnt;
		} else if (old) {
			*g = *old;
		}
		if (g->records >= 0)
			buf_put(&t->lags, g, sizeof(*g));
	}
	buf_reset(&t->old_groups);
	buf_put(&t->old_groups, v, t->groups.len);
	return buf_err(&t->lags) ? -ENOMEM : buf_err(&t->old_groups);
}

static int take_line(struct top *t, const char *line)
{
	char name[128];
	double value;

	if (!strncmp(line, TOPIC_PREFIX, strlen(TOPIC_PREFIX)))
		return take_topic(t, line + strlen(TOPIC_PREFIX));
	if (!strncmp(line, LAG_PREFIX, strlen(LAG_PREFIX)))
		return take_lag(&t->lags, line + strlen(LAG_PREFIX));
	if (!strncmp(line, QUEUE_PREFIX, strlen(QUEUE_PREFIX)))
		return take_lag(&t->queues, line + strlen(QUEUE_PREFIX));
	if (!strncmp(line, GROUP_PREFIX, strlen(GROUP_PREFIX)))
		return take_lag(&t->groups, line + strlen(GROUP_PREFIX));
	if (sscanf(line, "%127[a-z_] %lf", name, &value) != 2)
		return 0;
	for (unsigned i = 0; i < TOTAL_CNT; i++)
		if (!strcmp(name, TOTAL_NAMES[i]))
			t->totals[i] = value;
	return 0;
}

static int read_metrics(struct top *t)
{
	int r = read_text(t, "metrics");
	char *line = (char *)t->text.data, *end;

	if (r)
		return r;
	t->cnt = 0;
	buf_reset(&t->lags);
	buf_reset(&t->groups);
	buf_reset(&t->queues);
	for (; !r && (end = strchr(line, '\n')); line = end + 1) {
		*end = '\0';
		r = take_line(t, line);
	}
	if (!r)
		r = add_other_lags(t);
	buf_sort(&t->lags, sizeof(struct group_lag), lag_cmp);
	t->is_first = false;
	return r;
}

static int row_cmp(const void *a, const void *b)
{
	const struct row *x = a, *y = b;
	const double more = y->traffic->bytes_in + y->traffic->bytes_out - x->traffic->bytes_in -
			    x->traffic->bytes_out;

	return (more > 0) - (more < 0) ?: strcmp(x->name, y->name);
}

static int read_stats(struct top *t)
{
	const int64_t before_ms = t->stats_ms;
	int r;

	t->failed = "cluster/stats";
	t->stats_ms = clock_read_ms(CLOCK_MONOTONIC);
	r = read_text(t, "cluster/stats");
	if (!r)
		r = top_stats_take(&t->stats, &t->text,
				   (double)MAX(1, t->stats_ms - before_ms) / 1000);
	if (r)
		return r;
	for (size_t i = 0; i < t->cnt; i++)
		t->rows[i].traffic = top_stats_topic(&t->stats, t->rows[i].name);
	if (t->cnt)
		qsort(t->rows, t->cnt, sizeof(*t->rows), row_cmp);
	return 0;
}

/* A topic that went away meanwhile is no error. */
static int read_status(struct top *t, struct row *row)
{
	char name[TOPIC_NAME_MAX + 32];
	struct word line;
	int r;

	snprintf(name, sizeof(name), "topics/%s/status", row->name);
	r = read_text(t, name);
	if (r)
		return r == -ENOENT || r == -EACCES || r == -ESTALE ? 0 : r;
	for (size_t pos = 0; text_line(&t->text, &pos, &line);)
		status_sum_add(&row->status, line);
	return 0;
}

static int read_health(struct top *t)
{
	int r = read_text(t, "health");

	t->failed = "health";
	buf_reset(&t->health);
	if (!r)
		buf_put(&t->health, t->text.data, t->text.len);
	return r ? r : buf_err(&t->health);
}

/* What the thread does for one picture. */
static void *take_picture(void *arg)
{
	struct top *t = arg;
	const uint64_t one = 1;
	bool is_shown = !t->is_first;

	t->failed = "metrics";
	t->err = read_metrics(t);
	if (!t->err)
		t->err = read_stats(t);
	for (size_t i = 0; i < t->cnt && i < MIN(t->shown, ROW_MAX) && !t->err; i++) {
		t->failed = "status";
		t->err = read_status(t, &t->rows[i]);
	}
	if (!t->err && is_shown)
		t->err = read_health(t);
	if (write(t->done_fd, &one, sizeof(one)) != sizeof(one))
		t->err = t->err ? t->err : -EIO;
	return NULL;
}

/* ---- Showing ---- */

static const char *human(double v, char ret[16])
{
	static const char UNITS[] = " kMGTPE";
	unsigned u = 0;

	while (v >= 999.5 && u < sizeof(UNITS) - 2) {
		v /= 1000;
		u++;
	}
	snprintf(ret, 16, u && v < 9.95 ? "%.1f%c" : "%.0f%c", v, u ? UNITS[u] : '\0');
	return ret;
}

/* Like bytes() in the console's format.js, but without the space. */
static const char *size(double v, char ret[16])
{
	static const char *const UNITS[] = { "B", "KiB", "MiB", "GiB", "TiB", "PiB" };
	unsigned u = 0;
	uint64_t tenths;

	for (; v >= 1024 && u < ARRAY_CNT(UNITS) - 1; u++)
		v /= 1024;
	/* printf() would round a half to even. */
	tenths = u && v < 100 ? (uint64_t)(v * 10 + 0.5) : (uint64_t)(v + 0.5) * 10;
	snprintf(ret, 16, "%.*f%s", u && v < 100, (double)tenths / 10, UNITS[u]);
	return ret;
}

static const char *duration(double us, char ret[16])
{
	if (us < 0)
		return "-";
	snprintf(ret, 16, "%.*fms", us < 100 ? 2 : us < 10000, us / 1000);
	return ret;
}

struct screen {
	bool is_tty;
	unsigned width, height;
	unsigned lines; /* that the last picture took */
};

static void screen_measure(struct screen *s)
{
	struct winsize w;

	if (!s->is_tty || ioctl(STDOUT_FILENO, TIOCGWINSZ, &w) || !w.ws_col || !w.ws_row) {
		s->width = 0;
		s->height = s->is_tty ? 24 : ROW_MAX + HEAD_LINES;
	} else {
		s->width = w.ws_col;
		s->height = w.ws_row;
	}
}

/* One line, cut to the window, in place of what stood there. */
static void put_line(struct screen *s, const char *fmt, ...)
{
	char line[2048];
	va_list args;

	va_start(args, fmt);
	vsnprintf(line, sizeof(line), fmt, args);
	va_end(args);
	if (s->width && s->width < sizeof(line))
		line[s->width] = '\0';
	printf("%s%s\n", line, s->is_tty ? "\033[K" : "");
	s->lines++;
}

/* Problems get up to a third of a window. */
static void show_health(const struct top *t, struct screen *s)
{
	size_t cnt = text_line_cnt(&t->health), max = s->is_tty ? MAX(s->height / 3, 2U) : cnt;
	size_t shown = cnt > max ? max - 1 : cnt, pos = 0;
	struct word line;

	for (size_t i = 0; i < shown && text_line(&t->health, &pos, &line); i++) {
		size_t width = s->width ? s->width : line.len;

		/* The cause comes late in the line, so a few problems get a second row. */
		put_line(s, "%.*s", (int)line.len, line.text);
		if (line.len > width && 2 * cnt <= max)
			put_line(s, "%.*s", (int)(line.len - width), line.text + width);
	}
	if (shown < cnt)
		put_line(s, "%zu more problems: run topicfs health", cnt - shown);
	put_line(s, "%s", "");
}

static int slowest_first(const void *a, const void *b)
{
	const struct top_broker *x = a, *y = b;

	return order_u64(&y->sync_us, &x->sync_us) ?: order_u32(&x->node, &y->node);
}

/* The slowest broker comes first, because the window cuts the line. */
static void show_latency(const struct top *t, struct screen *s)
{
	struct buf sorted = { 0 }, line = { 0 };
	const struct top_broker *v;
	char a[16];

	buf_put(&sorted, t->stats.brokers.data, t->stats.brokers.len);
	buf_sort(&sorted, sizeof(*v), slowest_first);
	v = (const struct top_broker *)sorted.data;
	buf_printf(&line, "publish p99 %s", duration(t->stats.publish_p99_us, a));
	for (size_t i = 0; i < sorted.len / sizeof(*v) && v[i].sync_us; i++)
		buf_printf(&line, ", %s%s on %s%u", i ? "" : "sync ",
			   duration((double)v[i].sync_us, a), i ? "" : "broker ", v[i].node);
	put_line(s, "%.*s", (int)line.len, line.len ? (const char *)line.data : "");
	buf_fini(&sorted);
	buf_fini(&line);
}

static void show_head(const struct top *t, struct screen *s)
{
	char a[16], b[16], c[16], d[16], now[16];
	double in = 0, out = 0;
	time_t clock = time(NULL);
	struct tm tm;

	for (size_t i = 0; i < t->cnt; i++) {
		in += t->rows[i].traffic->bytes_in;
		out += t->rows[i].traffic->bytes_out;
	}
	strftime(now, sizeof(now), "%H:%M:%S", localtime_r(&clock, &tm));
	put_line(s, "%s %s: %zu topics, in %s/s, out %s/s, %.0f waiting, %.0f files open", now,
		 t->mount, t->cnt, size(in, a), size(out, b), t->totals[PARKED], t->totals[FILES]);
	put_line(s, "disk %s free (reserve %s), journal %s of %s", size(t->totals[FREE], a),
		 size(t->totals[RESERVE], b), size(t->totals[JOURNAL_USED], c),
		 size(t->totals[JOURNAL], d));
	show_latency(t, s);
	show_health(t, s);
	put_line(s, "%-24s %5s %8s %8s %8s %8s %8s %8s %s", "TOPIC", "PARTS", "IN/s", "IN B/s",
		 "OUT B/s", "RECORDS", "SIZE", "SEGMENTS", "OUT OF SYNC");
}

static void show_lags(const struct top *t, struct screen *s, size_t cnt)
{
	const struct group_lag *lags = (const struct group_lag *)t->lags.data;
	char a[16], b[16], c[16];
	bool has_queue = false;

	for (size_t i = 0; i < cnt; i++)
		has_queue |= lags[i].sum.is_queue;
	put_line(s, "%s", "");
	put_line(s, "%-24s %8s%s", "GROUP", "LAG", has_queue ? "   LEASED  DELAYED    AGE s" : "");
	for (const struct group_lag *g = lags; g < lags + cnt; g++)
		if (g->sum.is_queue)
			put_line(s, "%-24s %8s %8s %8s %8.1f", g->name, human(g->records, a),
				 human((double)g->sum.leased, b), human((double)g->sum.delayed, c),
				 (double)g->sum.age_ms / 1000);
		else
			put_line(s, "%-24s %8s", g->name, human(g->records, a));
}

static void show_busiest(const struct top *t, struct screen *s, size_t cnt)
{
	const struct top_traffic *v = (const struct top_traffic *)t->stats.partitions.data;
	char a[16], b[16];

	put_line(s, "%s", "");
	put_line(s, "%-39s %8s %8s", "BUSIEST PARTITION", "IN B/s", "OUT B/s");
	for (const struct top_traffic *p = v; p < v + cnt; p++)
		put_line(s, "%-39s %8s %8s", p->name, size(p->bytes_in, a), size(p->bytes_out, b));
}

static void show(const struct top *t, struct screen *s)
{
	unsigned before = s->lines;
	size_t lines, groups, busiest, rows;

	/* Up to where the last picture began. */
	if (s->is_tty && before)
		printf("\033[%uA\r", before);
	s->lines = 0;
	show_head(t, s);
	lines = s->height > s->lines + 1 ? s->height - s->lines - 1 : 1;
	/* Groups get up to a third of a window, and partitions a sixth. A pipe has no height, so it
	 * loses no topic to them. */
	groups = MIN(t->lags.len / sizeof(struct group_lag), lines > 3 ? lines / 3 : 0);
	busiest = MIN(t->stats.partitions.len / sizeof(struct top_traffic),
		      MIN(lines > 9 ? lines / 6 : 0, BUSIEST_MAX));
	lines -= (groups ? groups + 2 : 0) + (busiest ? busiest + 2 : 0);
	rows = MIN(t->cnt, s->is_tty ? lines : ROW_MAX - 1);
	for (size_t i = 0; i < rows; i++) {
		const struct row *r = &t->rows[i];
		char a[16], b[16], c[16], d[16], e[16], offline[32] = "";

		if (r->status.offline)
			snprintf(offline, sizeof(offline), " (%u offline)",
				 (unsigned)r->status.offline);
		put_line(s, "%-24s %5u %8s %8s %8s %8s %8s %8.0f %u%s", r->name,
			 (unsigned)r->status.partitions, human(r->traffic->records_in, a),
			 size(r->traffic->bytes_in, b), size(r->traffic->bytes_out, c),
			 human((double)r->status.records, d), size((double)r->status.disk_bytes, e),
			 r->segments, (unsigned)r->status.under_replicated, offline);
	}
	if (busiest)
		show_busiest(t, s, busiest);
	if (groups)
		show_lags(t, s, groups);
	if (s->is_tty)
		fputs("\033[J", stdout);
	else
		putchar('\n');
}

/* ---- Running ---- */

static int tell(const struct top *t, const char *what)
{
	fprintf(stderr, "topicfs: %s %s\n", t->mount, what);
	return -EIO;
}

static int picture(struct top *t, struct terminal *term)
{
	pthread_t thread;
	uint64_t cnt;
	int r;

	if (pthread_create(&thread, NULL, take_picture, t))
		return -ENOMEM;
	r = terminal_wait(term, t->done_fd, ANSWER_MS);
	if (r == 0)
		return tell(t, "is not responding");
	if (r < 0)
		return r;
	if (pthread_join(thread, NULL) || read(t->done_fd, &cnt, sizeof(cnt)) != sizeof(cnt))
		return -EIO;
	if (t->err && t->refusal.status) {
		fprintf(stderr, "topicfs top: %s\n", t->refusal.detail);
		return t->err;
	}
	if (t->err) {
		fprintf(stderr, "topicfs: %s/%s: %s\n", t->mount, t->failed, strerror(-t->err));
		return t->err;
	}
	return 0;
}

static int run(struct top *t, struct terminal *term, uint32_t cnt)
{
	struct screen s = { .is_tty = isatty(STDOUT_FILENO) };
	int r;

	screen_measure(&s);
	t->shown = s.height;
	/* The first one is only what the second is compared with. */
	r = picture(t, term);
	for (uint32_t i = 0; !r && (!cnt || i < cnt); i++) {
		r = terminal_wait(term, -1, t->interval_ms);
		if (r < 0)
			break;
		screen_measure(&s);
		t->shown = s.height;
		r = picture(t, term);
		if (r)
			break;
		show(t, &s);
		/* Whoever reads may have enough. */
		if (fflush(stdout)) {
			r = errno == EPIPE ? -EINTR : -errno;
			if (r != -EINTR)
				fprintf(stderr, "topicfs: top failed: %s\n", strerror(-r));
			break;
		}
	}
	return r;
}

int cmd_top(const struct top_options *options)
{
	struct top *t = calloc(1, sizeof(*t));
	const char *fault = NULL;
	struct terminal term;
	int r;

	if (!t || !terminal_open(&term)) {
		fprintf(stderr, "topicfs: top cannot start\n");
		free(t);
		return 1;
	}
	t->is_first = true;
	t->totals[QUORUM] = 1; /* a single broker does not have the metric */
	t->interval_ms = options->interval_ms;
	t->done_fd = eventfd(0, EFD_CLOEXEC);
	r = t->done_fd < 0 ? -errno : 0;
	if (!r && options->mount)
		snprintf(t->mount, sizeof(t->mount), "%s", options->mount);
	else if (!r)
		fault = find_mount(&options->bridge, t->mount, sizeof(t->mount));
	if (!r && !fault &&
	    !reach_broker(&t->broker, options->mount || *t->mount ? t->mount : NULL,
			  &options->bridge, &t->refusal))
		fault = t->refusal.detail;
	if (!r && !fault && !*t->mount)
		snprintf(t->mount, sizeof(t->mount), "%s", t->broker.dir);
	if (fault)
		fprintf(stderr, "topicfs: %s\n", fault);
	if (!r)
		r = fault ? -ENOENT : run(t, &term, options->cnt);
	terminal_close(&term);
	/* The thread may still use what t points at: the end of the process frees it. */
	exit(r == -EINTR || !r ? 0 : 1);
}
