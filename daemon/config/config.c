#include "daemon/config/config.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

#define HOUR_MS (3600LL * 1000)
#define MINUTE_MS (60LL * 1000)

/* Most bytes of a --config file: some hundred settings with long comments. */
#define CONFIG_FILE_MAX (1024U * 1024U)

/* The one setting whose value is no number here: a list, kept as bits. */
#define REFUSE_NAME "io.refuse"

/* clang-format off */
#define DEFAULT_ROW(id, member, text, broker, version, ...) \
	{ SETTING_OF_DEFAULT(id, broker), .field = offsetof(struct config, member), __VA_ARGS__ },
#define ROW(member, text, ...) SETTING_ROW(struct config, member, text, 0, __VA_ARGS__)
static const struct setting settings[CONFIG_SETTING_CNT] = {
	TOPIC_SETTINGS(SETTING_SKIP, SETTING_SKIP, DEFAULT_ROW) BROKER_SETTINGS(ROW)
};

static const struct { const char *name; unsigned bit; } refusables[] = {
	{ "io_uring", REFUSE_IO_URING },
	{ "o_direct", REFUSE_O_DIRECT },
	{ "splice", REFUSE_SPLICE },
	{ "supervisor", REFUSE_SUPERVISOR },
};

static const struct setting_refusal refusals[] = {
	{ "log.dir", NULL, "use --data instead" },
	{ "log.dirs", NULL, "use --data instead" },
	{ "node.id", NULL, "use --node instead" },
	{ "broker.id", NULL, "use --node instead" },
	{ "broker.rack", NULL, "use --rack instead" },
	{ "listeners", NULL, "use --kafka for clients and --listen for brokers instead" },
	{ "advertised.listeners", NULL, "use --advertise instead" },
	{ "controller.quorum.voters", NULL, "use --cluster instead" },
	{ "unclean.leader.election.enable", NULL,
	  "to elect an out-of-sync replica, write 'elect TOPIC' to cluster/control" },
	{ "log.cleaner.enable", NULL, "compaction is controlled by cleanup.policy" },
	{ "log.cleaner.threads", NULL, "one partition is compacted at a time" },
	{ "log.flush.scheduler.interval.ms", NULL, "log.flush.interval.ms needs no scheduler" },
};
/* clang-format on */

static bool is_set(const struct config *c, const char *name)
{
	int idx = setting_find(settings, ARRAY_CNT(settings), name, strlen(name));

	ASSERT(idx >= 0);
	return c->set[idx];
}

void config_init(struct config *c)
{
	*c = (struct config){ 0 };
	for (size_t i = 0; i < ARRAY_CNT(settings); i++)
		*setting_num(&settings[i], c) = settings[i].def;
}

static bool equals(const char *word, const char *text, size_t len)
{
	return strlen(word) == len && !memcmp(word, text, len);
}

int config_refuse(struct config *c, const char *list, size_t len, char ret_sentence[SENTENCE_MAX])
{
	unsigned bits = 0;

	for (size_t pos = 0; pos < len;) {
		const char *item = list + pos, *comma = memchr(item, ',', len - pos);
		size_t item_len = comma ? (size_t)(comma - item) : len - pos;
		unsigned bit = 0;

		pos += item_len + 1;
		while (item_len && *item == ' ')
			item++, item_len--;
		while (item_len && item[item_len - 1] == ' ')
			item_len--;
		for (size_t i = 0; i < ARRAY_CNT(refusables); i++)
			if (equals(refusables[i].name, item, item_len))
				bit = refusables[i].bit;
		if (!bit)
			return sentence_refuse(ret_sentence,
					       REFUSE_NAME " takes a list of io_uring, o_direct,"
							   " splice, supervisor, not \"%.*s\"",
					       (int)MIN(item_len, (size_t)64), item);
		bits |= bit;
	}
	c->io_refuse |= bits;
	return 0;
}

static const char *nearest_bucket_setting(const struct setting_line *l)
{
	struct setting names[BUCKET_SETTING_CNT];

	for (unsigned i = 0; i < BUCKET_SETTING_CNT; i++)
		names[i] = (struct setting){ .name = bucket_setting_table[i].name };
	return setting_nearest(names, BUCKET_SETTING_CNT, l->name, l->name_len);
}

static int refuse_unknown(const struct setting_line *l, char ret_sentence[SENTENCE_MAX])
{
	static const struct setting refuse_setting = { .name = REFUSE_NAME };
	const struct setting_refusal *r =
		setting_find_refusal(refusals, ARRAY_CNT(refusals), l->name, l->name_len, "", 0);
	const char *nearest;

	if (r)
		return sentence_refuse(ret_sentence, "%s: %s", r->name, r->why);
	nearest = setting_nearest(settings, ARRAY_CNT(settings), l->name, l->name_len);
	if (!nearest)
		nearest = setting_nearest(&refuse_setting, 1, l->name, l->name_len);
	if (!nearest)
		nearest = nearest_bucket_setting(l);
	return sentence_refuse(ret_sentence, "unknown setting \"%.*s\"%s%s%s",
			       (int)MIN(l->name_len, (size_t)64), l->name,
			       nearest ? " (did you mean \"" : "", nearest ? nearest : "",
			       nearest ? "\"?)" : "; topicfs broker --help lists the settings");
}

static void assign(struct config *c, const struct setting *s, int64_t value, bool is_given)
{
	*setting_num(s, c) = value;
	c->set[s - settings] = is_given;
}

static int set_line(struct config *c, const struct setting_line *l, char ret_sentence[SENTENCE_MAX])
{
	int idx = setting_find(settings, ARRAY_CNT(settings), l->name, l->name_len);
	const struct setting *s = &settings[idx < 0 ? 0 : idx];
	const struct setting_refusal *refusal = setting_find_refusal(
		refusals, ARRAY_CNT(refusals), l->name, l->name_len, l->value, l->value_len);
	const struct bucket_setting *text = bucket_setting_find(l->name, l->name_len);
	int64_t value;
	int err;

	if (text)
		return bucket_setting_set(text, &c->bucket, l->value, l->value_len, ret_sentence);
	if (equals(REFUSE_NAME, l->name, l->name_len)) {
		unsigned before = c->io_refuse;

		c->io_refuse = 0;
		err = config_refuse(c, l->value, l->value_len, ret_sentence);
		if (err)
			c->io_refuse = before;
		return err;
	}
	if (idx < 0)
		return refuse_unknown(l, ret_sentence);
	if (!l->value_len) {
		assign(c, s, s->def, false);
		return 0;
	}
	if (refusal)
		return sentence_refuse(ret_sentence, "%s=%s: %s", refusal->name, refusal->value,
				       refusal->why);
	err = setting_parse(s, l->value, l->value_len, &value, ret_sentence);
	if (err)
		return err;
	assign(c, s, value, true);
	return 0;
}

int config_parse(struct config *c, const char *text, size_t len, char ret_sentence[SENTENCE_MAX])
{
	struct setting_line line;
	size_t pos = 0;
	int more;

	while ((more = setting_next_line(text, len, &pos, &line, ret_sentence)) > 0) {
		int err = set_line(c, &line, ret_sentence);

		if (err)
			return err;
	}
	return more;
}

int config_set(struct config *c, const char *text, size_t len, char ret_sentence[SENTENCE_MAX])
{
	struct setting_line line;
	size_t pos = 0;
	int more = setting_next_line(text, len, &pos, &line, ret_sentence);

	if (more < 0)
		return more;
	if (!more || pos < len)
		return sentence_refuse(ret_sentence, "\"%.*s\" is not NAME=VALUE",
				       (int)MIN(len, (size_t)64), text);
	return set_line(c, &line, ret_sentence);
}

static int read_fd(int fd, struct buf *b)
{
	while (b->len <= CONFIG_FILE_MAX) {
		ssize_t len;

		if (buf_reserve(b, 4096))
			return -ENOMEM;
		len = read(fd, b->data + b->len, 4096);
		if (len < 0 && errno == EINTR)
			continue;
		if (len <= 0)
			return len ? -errno : 0;
		b->len += (size_t)len;
	}
	return -EFBIG;
}

int config_read_file(const char *path, struct buf *b)
{
	int fd = open(path, O_RDONLY | O_CLOEXEC);
	int err = fd < 0 ? -errno : read_fd(fd, b);

	if (fd >= 0)
		close(fd);
	return err;
}

/* What was kept, or the file, which is kept then. */
static int read_kept(int fd, const char *path, struct buf *b)
{
	int err = lseek(fd, 0, SEEK_SET) ? -errno : read_fd(fd, b);

	if (err || b->len)
		return err;
	err = config_read_file(path, b);
	/* An empty file is kept, too. */
	buf_put(b, "\n", 1);
	if (!err)
		err = buf_err(b);
	if (!err && write(fd, b->data, b->len) != (ssize_t)b->len)
		err = -EIO;
	return err;
}

int config_read(struct config *c, const char *path, char ret_sentence[SENTENCE_MAX])
{
	const char *kept = getenv(CONFIG_KEPT_ENV);
	char sentence[SENTENCE_MAX];
	struct buf b;
	int err;

	buf_init(&b);
	err = kept ? read_kept((int)strtol(kept, NULL, 10), path, &b) : config_read_file(path, &b);
	if (err) {
		sentence_refuse(ret_sentence, "cannot read %s: %s", path, strerror(-err));
	} else {
		err = config_parse(c, (const char *)b.data, b.len, sentence);
		if (err)
			sentence_refuse(ret_sentence, "%s: %.200s", path, sentence);
	}
	buf_fini(&b);
	return err;
}

void config_default_compression(struct config *c, enum topic_compression type)
{
	if (!is_set(c, "compression.type"))
		c->compression_type = type;
}

void config_default_storage(struct config *c, enum topic_storage format)
{
	if (!is_set(c, "log.storage.format"))
		c->storage_format = format;
}

void config_override(struct config *c, const struct broker_overrides *o)
{
	for (unsigned i = 0; o && i < OVERRIDE_CNT; i++) {
		const char *name = override_setting(i).name;
		int idx = setting_find(settings, ARRAY_CNT(settings), name, strlen(name));

		/* One of them has no static counterpart. */
		if (idx < 0 || !(o->set >> i & 1))
			continue;
		*setting_num(&settings[idx], c) = o->values[i];
		c->set[idx] = true;
	}
}

uint64_t config_given(const struct config *c)
{
	uint64_t given = 0;

	for (const struct setting *s = settings; s < settings + ARRAY_CNT(settings); s++)
		if (s->override_since && c->set[s - settings])
			given |= 1ULL << s->override;
	return given;
}

static int64_t retention_ms(const struct config *c)
{
	if (is_set(c, "log.retention.ms"))
		return c->retention_ms;
	if (is_set(c, "log.retention.minutes"))
		return c->retention_minutes < 0 ? -1 : c->retention_minutes * MINUTE_MS;
	return c->retention_hours < 0 ? -1 : c->retention_hours * HOUR_MS;
}

uint64_t config_shared(const struct config *c, struct broker_overrides *ret)
{
	uint64_t given = 0;

	*ret = (struct broker_overrides){ .set = overrides_shared() };
	for (const struct setting *s = settings; s < settings + ARRAY_CNT(settings); s++) {
		if (s->safer == SAFER_NEITHER)
			continue;
		ret->values[s->override] = setting_get_num(s, c);
		given |= (uint64_t)c->set[s - settings] << s->override;
	}
	ret->values[OVERRIDE_RETENTION_MS] = retention_ms(c);
	if (is_set(c, "log.retention.minutes") || is_set(c, "log.retention.hours"))
		given |= 1U << OVERRIDE_RETENTION_MS;
	return given;
}

void config_topic_defaults(const struct config *c, struct topic_config *ret)
{
	struct topic_config t;

	topic_config_defaults(&t);
#define COPY(id, member, ...) t.member = c->member;
	TOPIC_SETTINGS(SETTING_SKIP, SETTING_SKIP, COPY)
	/* config_factor() applies only when a topic is created. */
	t.replication_factor = 1;
	t.retention_ms = retention_ms(c);
	if (!is_set(c, "log.roll.ms"))
		t.segment_ms = c->roll_hours * HOUR_MS;
	*ret = t;
}

void config_bucket(const struct config *c, struct bucket_settings *ret)
{
	*ret = c->bucket;
	ret->timeout_ms = c->request_timeout_ms;
}

uint32_t config_factor(const struct config *c)
{
	/* Earlier releases accepted only 1, and their clusters still made three replicas. */
	return c->replication_factor > 1 ? (uint32_t)c->replication_factor : 0;
}

bool config_at(const struct config *c, int idx, struct config_value *ret)
{
	const struct setting *s;

	if (idx < 0 || (size_t)idx >= ARRAY_CNT(settings))
		return false;
	s = &settings[idx];
	*ret = (struct config_value){ .setting = s,
				      .num = setting_get_num(s, c),
				      .is_set = c->set[idx],
				      .has_default = !s->is_optional };
	return true;
}

bool config_find(const struct config *c, const char *name, struct config_value *ret)
{
	return config_at(c, setting_find(settings, ARRAY_CNT(settings), name, strlen(name)), ret);
}

void config_help(struct buf *out)
{
	for (size_t i = 0; i < ARRAY_CNT(settings); i++) {
		const struct setting *s = &settings[i];

		if (s->is_optional)
			buf_printf(out, "  %s=  [", s->name);
		else if (s->type == SETTING_CHOICE)
			buf_printf(out, "  %s=%s  [", s->name, s->choices[s->def]);
		else if (s->type == SETTING_RATIO)
			buf_printf(out, "  %s=%g  [", s->name, (double)s->def / RATIO_ONE);
		else
			buf_printf(out, "  %s=%" PRId64 "  [", s->name, s->def);
		setting_print_bounds(s, out);
		buf_printf(out, "]\n        %s\n", s->help);
	}
	for (unsigned i = 0; i < BUCKET_SETTING_CNT; i++) {
		const struct bucket_setting *s = &bucket_setting_table[i];

		buf_printf(out, "  %s=  [%s]\n        %s\n", s->name, s->values, s->help);
	}
	buf_put_str(out, "  " REFUSE_NAME "=  [a list of io_uring, o_direct, splice, supervisor]\n "
			 "       disable these features; " CONFIG_REFUSE_ENV
			 " in the environment adds to the list\n");
}
