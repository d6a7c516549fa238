/* DescribeConfigs and ListConfigResources. */
#include "daemon/kafka/admin.h"
#include "daemon/kafka/admin/settings.h"
#include "daemon/kafka/connection.h"
#include "daemon/kafka/handlers.h"
#include "daemon/kafka/share/share_group.h"

#include <errno.h>
#include <stdio.h>

/* A response of this size no longer describes a resource for a second time. Otherwise a small
 * request could cause a huge response. */
#define REPEATS_LEN_MAX MIB

enum source {
	SOURCE_TOPIC = 1,
	SOURCE_BROKER = 2,
	SOURCE_ALL_BROKERS = 3,
	SOURCE_STATIC = 4,
	SOURCE_DEFAULT = 5,
	SOURCE_GROUP = 8,
};

enum type {
	TYPE_BOOLEAN = 1,
	TYPE_STRING,
	TYPE_INT,
	TYPE_SHORT,
	TYPE_LONG,
	TYPE_DOUBLE,
	TYPE_LIST
};

/* One setting in a response. */
struct entry {
	const char *name, *help;
	struct word value; /* NULL text: none */
	enum source source;
	enum type type;
	bool is_read_only;
	/* The values from each source, with the one in effect first. */
	struct synonym {
		const char *name;
		struct word value;
		enum source source;
	} synonyms[7];
	unsigned synonym_cnt;
	char rooms[7][SPELLING_MAX + 1]; /* for the synonyms, or for a value without any */
};

/* The settings of one resource. They are counted before they are copied to the response. */
struct report {
	const struct host *host;
	struct call q; /* q.out is &entries; q.in is at the requested names, if there are any */
	struct buf entries;
	int32_t cnt, name_cnt;
	bool wants_synonyms, wants_documentation;
};

/* Kafka's broker settings for the topic settings whose default cannot be changed here. */
static const char *const fixed_defaults[TOPIC_SETTING_CNT] = {
	[TOPIC_FILE_DELETE_DELAY_MS] = "log.segment.delete.delay.ms",
	[TOPIC_UNCLEAN_LEADER_ELECTION] = "unclean.leader.election.enable",
	[TOPIC_GZIP_LEVEL] = "compression.gzip.level",
	[TOPIC_LZ4_LEVEL] = "compression.lz4.level",
	[TOPIC_LOCAL_RETENTION_BYTES] = "log.local.retention.bytes",
	[TOPIC_LOCAL_RETENTION_MS] = "log.local.retention.ms",
	[TOPIC_PREALLOCATE] = "log.preallocate",
	[TOPIC_SEGMENT_INDEX_BYTES] = "log.index.size.max.bytes",
	[TOPIC_REMOTE_COPY_LAG_BYTES] = "log.remote.copy.lag.bytes",
	[TOPIC_REMOTE_COPY_LAG_MS] = "log.remote.copy.lag.ms",
};

/* ---- Entries ---- */

static enum type type_of(const struct setting *s)
{
	switch (s->type) {
	case SETTING_NUM:
		return s->max > INT32_MAX ? TYPE_LONG : TYPE_INT;
	case SETTING_RATIO:
		return TYPE_DOUBLE;
	case SETTING_CHOICE:
		if (s->choices == topic_cleanup_choices)
			return TYPE_LIST;
		return strcmp(s->choices[0], "false") != 0 ? TYPE_STRING : TYPE_BOOLEAN;
	case SETTING_TEXT:
		break;
	}
	return s->max == THROTTLED_REPLICAS_MAX ? TYPE_LIST : TYPE_STRING;
}

static void entry_init(struct entry *e, const char *name, const struct setting *s)
{
	*e = (struct entry){
		.name = name, .help = s->help, .type = type_of(s), .source = SOURCE_DEFAULT
	};
}

/* The first synonym also gives the entry its value and source. */
static void add_synonym(struct entry *e, const char *name, struct word value, enum source source)
{
	PRE(e->synonym_cnt < ARRAY_CNT(e->synonyms));
	if (!e->synonym_cnt) {
		e->value = value;
		e->source = source;
	}
	e->synonyms[e->synonym_cnt++] = (struct synonym){ name, value, source };
}

static void add_number(struct entry *e, const char *name, const struct setting *s, int64_t num,
		       enum source source)
{
	add_synonym(e, name, settings_format(s, num, e->rooms[e->synonym_cnt]), source);
}

static void add_broker_values(struct entry *e, const struct host *host,
			      const struct config_value *v)
{
	int64_t def = v->setting->def;

	if (v->setting->choices == topic_compression_choices)
		def = metadata_default_compression(host_metadata(host));
	if (!strcmp(v->setting->name, "log.storage.format"))
		def = metadata_default_storage(host_metadata(host));
	if (v->is_set)
		add_number(e, v->setting->name, v->setting, v->num, SOURCE_STATIC);
	if (v->has_default)
		add_number(e, v->setting->name, v->setting, def, SOURCE_DEFAULT);
}

/* Some times can also be given in coarser units. As in Kafka, those settings are synonyms
 * only of an entry that has a value. */
static void add_coarser_units(struct entry *e, const char *name, const struct host *host)
{
	static const char *const coarser[][2] = { { "log.retention.ms", "log.retention.minutes" },
						  { "log.retention.minutes",
						    "log.retention.hours" },
						  { "log.roll.ms", "log.roll.hours" } };
	struct config_value v;

	for (size_t i = 0; e->synonym_cnt && i < ARRAY_CNT(coarser); i++) {
		if (strcmp(name, coarser[i][0]) != 0 ||
		    !config_find(&host->static_config, coarser[i][1], &v))
			continue;
		add_broker_values(e, host, &v);
		name = coarser[i][1];
	}
}

/* Adds the dynamic values of a broker setting: that of the node, and that of all brokers. */
static void add_overrides(struct entry *e, const struct host *host, const char *name, uint32_t node)
{
	const struct metadata *md = host_metadata(host);
	const struct broker_overrides *own = node ? metadata_find_overrides(md, node) : NULL;
	const struct broker_overrides *common = metadata_find_overrides(md, 0);
	int idx = override_find(name, strlen(name));
	struct setting s;

	if (idx < 0)
		return;
	s = override_setting((unsigned)idx);
	if (own && own->set >> idx & 1)
		add_number(e, name, &s, own->values[idx], SOURCE_BROKER);
	if (common->set >> idx & 1)
		add_number(e, name, &s, common->values[idx], SOURCE_ALL_BROKERS);
}

static void report_init(struct report *rep, const struct host *host, const struct call *q)
{
	*rep = (struct report){ .host = host, .q = *q };
	rep->q.out = &rep->entries;
}

static void report_finish(struct report *rep, struct call *q)
{
	out_cnt(q, rep->cnt);
	buf_put(q->out, rep->entries.data, rep->entries.len);
	if (buf_err(&rep->entries))
		q->out->err = -ENOMEM;
	buf_fini(&rep->entries);
}

static bool is_wanted(const struct report *rep, const char *name)
{
	struct call names = rep->q;

	for (int32_t i = 0; i < rep->name_cnt; i++)
		if (word_is(in_text(&names), name))
			return true;
	return rep->name_cnt <= 0;
}

static void report_add(struct report *rep, const struct entry *e)
{
	unsigned synonym_cnt = rep->wants_synonyms ? e->synonym_cnt : 0;
	struct call *q = &rep->q;

	if (!is_wanted(rep, e->name))
		return;
	rep->cnt++;
	out_str(q, e->name);
	out_text(q, e->value);
	out_i8(q, (int8_t)e->is_read_only);
	out_i8(q, (int8_t)e->source);
	out_i8(q, 0); /* not sensitive */
	if (q->key == API_DESCRIBE_CONFIGS)
		out_cnt(q, (int32_t)synonym_cnt);
	for (const struct synonym *s = e->synonyms; s < e->synonyms + synonym_cnt; s++) {
		out_str(q, s->name);
		out_text(q, s->value);
		out_i8(q, (int8_t)s->source);
		out_tags(q);
	}
	if (q->key == API_DESCRIBE_CONFIGS && q->version >= 3) {
		out_i8(q, (int8_t)e->type);
		out_str(q, rep->wants_documentation ? e->help : NULL);
	}
	out_tags(q);
}

/* ---- Topics ---- */

/* The values of a topic that depend on its partitions and on the cluster. */
struct layout {
	uint32_t partition_cnt;
	unsigned factor, majority;
	bool is_internal; /* dynamic broker settings do not apply */
};

static void add_topic_setting(struct report *rep, const struct settings *all,
			      const struct layout *layout, enum topic_setting i)
{
	const struct setting *s = &topic_settings[i];
	struct setting_change value = settings_get(all, i);
	bool is_own = all->own[i];
	struct config_value inherited;
	struct entry e;

	entry_init(&e, s->name, s);
	/* Mirroring tools do not copy a read-only setting, which a Kafka broker would reject. */
	e.is_read_only = !settings_is_kafkas(i);
	if (i == TOPIC_NUM_PARTITIONS || i == TOPIC_REPLICATION_FACTOR) {
		/* For Kafka's tools these two are not overrides. */
		value.num = i == TOPIC_NUM_PARTITIONS ? layout->partition_cnt : layout->factor;
	} else {
		if (is_own)
			add_synonym(&e, s->name, settings_text(&value, e.rooms[0]), SOURCE_TOPIC);
		if (i == TOPIC_MIN_INSYNC_REPLICAS && rep->host->cluster) {
			add_number(&e, s->name, s, layout->majority, SOURCE_DEFAULT);
		} else if (i == TOPIC_RETENTION_MS && settings_get(all, TOPIC_KEY_INDEX).num) {
			/* An indexed topic inherits no age limit. */
			add_number(&e, s->name, s, -1, SOURCE_DEFAULT);
		} else if (fixed_defaults[i]) {
			add_number(&e, fixed_defaults[i], s, s->def, SOURCE_DEFAULT);
		} else if (config_find(&rep->host->static_config, topic_setting_broker_name(i),
				       &inherited)) {
			if (!layout->is_internal)
				add_overrides(&e, rep->host, inherited.setting->name,
					      rep->host->options->node);
			add_broker_values(&e, rep->host, &inherited);
			if (e.synonym_cnt > (unsigned)is_own)
				add_coarser_units(&e, inherited.setting->name, rep->host);
		}
	}
	if (!e.synonym_cnt)
		e.value = settings_text(&value, e.rooms[0]);
	report_add(rep, &e);
}

void settings_out_created(struct call *q, const struct host *host, const struct settings *s,
			  uint32_t partition_cnt, unsigned factor)
{
	const struct layout layout = { partition_cnt, factor, factor / 2 + 1, false };
	struct report rep;

	report_init(&rep, host, q);
	for (unsigned i = 0; i < TOPIC_SETTING_CNT; i++)
		if (settings_is_kafkas(i))
			add_topic_setting(&rep, s, &layout, i);
	report_finish(&rep, q);
}

static void describe_topic(struct admin_job *job, struct admin_item *item, struct report *rep)
{
	const struct metadata *md = host_metadata(rep->host);
	const struct metadata_topic *mt;
	struct settings settings;
	struct layout layout;
	struct be_topic *t;

	item->error = request_topic(job->r, &item->key, ACL_DESCRIBE_CONFIGS, MAY_READ, &t);
	if (item->error)
		return;
	mt = metadata_find_topic_id(md, t->id);
	layout = (struct layout){ mt->partition_cnt, metadata_factor(md, mt), 1, mt->is_internal };
	/* An own min.insync.replicas hides the majority of the replicas that have been in sync. */
	if (mt->partitions)
		layout.majority = mt->own.set[TOPIC_MIN_INSYNC_REPLICAS]
					  ? layout.factor / 2 + 1
					  : metadata_min_insync(mt, 0);
	settings_init(&settings, rep->host, mt);
	for (unsigned i = 0; i < TOPIC_SETTING_CNT; i++)
		add_topic_setting(rep, &settings, &layout, i);
	settings_fini(&settings);
}

/* ---- Brokers ---- */

unsigned settings_default_factor(const struct host *host)
{
	static const struct metadata_topic unset;
	unsigned factor = config_factor(&host->options->config);

	return factor ? factor : metadata_factor(host_metadata(host), &unset);
}

bool settings_find_broker(struct admin_job *job, struct admin_item *item, uint32_t *ret)
{
	static const struct setting id = { .name = "a broker ID", .max = INT32_MAX };
	uint32_t node = job->r->host->options->node;
	char message[SENTENCE_MAX];
	const struct acl_object cluster = host_cluster_object(job->r->host);
	int64_t named = 0;

	if (job->r->q.key == API_DESCRIBE_CONFIGS &&
	    !admin_permits(job, item, &cluster, ACL_DESCRIBE_CONFIGS, 0))
		return false;
	if (item->key.name.len && settings_parse_num(&id, item->key.name, &named, message))
		return admin_fail(item, ERROR_INVALID_REQUEST, "%s", message);
	if (item->key.name.len && named != job->self && named != node)
		return admin_fail(item, ERROR_INVALID_REQUEST, "this is broker %d, not %lld",
				  job->self, (long long)named);
	*ret = item->key.name.len ? node : 0;
	return true;
}

/* Adds the dynamic settings that are set. For a node, describe_broker() adds those that also have a
 * static value. */
static void add_dynamic(struct report *rep, uint32_t node)
{
	struct config_value v;
	struct entry e;

	for (unsigned i = 0; i < OVERRIDE_CNT; i++) {
		const struct setting s = override_setting(i);

		if (i == OVERRIDE_LOGINS ||
		    (node && config_find(&rep->host->static_config, s.name, &v)))
			continue;
		entry_init(&e, s.name, &s);
		add_overrides(&e, rep->host, s.name, node);
		if (e.synonym_cnt)
			report_add(rep, &e);
	}
}

/* Adds a Kafka setting that is not a setting here. value may be NULL. */
static void add_fact(struct report *rep, const char *name, enum type type, const char *value,
		     enum source source)
{
	struct entry e = { .name = name, .type = type, .source = source, .is_read_only = true };

	if (value)
		add_synonym(&e, name, word_of(value), source);
	report_add(rep, &e);
}

static void add_facts(struct report *rep, int32_t self)
{
	const struct broker_options *options = rep->host->options;
	char text[SPELLING_MAX + 1];

	snprintf(text, sizeof(text), "%d", self);
	add_fact(rep, "broker.id", TYPE_INT, text, SOURCE_STATIC);
	add_fact(rep, "node.id", TYPE_INT, text, SOURCE_STATIC);
	add_fact(rep, "broker.rack", TYPE_STRING, *options->rack ? options->rack : NULL,
		 *options->rack ? SOURCE_STATIC : SOURCE_DEFAULT);
	for (unsigned i = 0; i < TOPIC_SETTING_CNT; i++) {
		const struct setting *s = &topic_settings[i];

		if (fixed_defaults[i])
			add_fact(rep, fixed_defaults[i], type_of(s),
				 settings_format(s, s->def, text).text, SOURCE_DEFAULT);
	}
}

static void put_listeners(const struct host *host, const struct connection *c, struct buf *out)
{
	const struct kafka_place *own = kafka_place_get(&host->kafka, host->mono_us / 1000);
	const char *first = strstr(own->listeners, "://");

	if (!c || !first || strcmp(own->address, c->place) != 0) {
		buf_printf(out, "%s://%s", c && *c->listener ? c->listener : "CLIENT",
			   !c				? ""
			   : *c->place && !*c->listener ? c->place
							: c->address);
		return;
	}
	/* If every listener has a name, the first one has the gateway's address. */
	if (!word_is((struct word){ first + 3, strcspn(first + 3, ",") }, c->place))
		buf_printf(out, "CLIENT://%s,", c->place);
	buf_printf(out, "%s", own->listeners);
}

/* Tools read these to find the broker's address and directory. The listener's name says nothing
 * about its security, as in Kafka. */
static void add_places(struct report *rep, const struct connection *c)
{
	struct buf listener = { 0 }, dir = { 0 };

	put_listeners(rep->host, c, &listener);
	buf_put_u8(&listener, 0);
	describe_log_dir(rep->host, &dir);
	buf_put_u8(&dir, 0);
	if (buf_err(&listener) || buf_err(&dir)) {
		rep->entries.err = -ENOMEM;
	} else {
		add_fact(rep, "advertised.listeners", TYPE_LIST, (char *)listener.data,
			 SOURCE_STATIC);
		add_fact(rep, "log.dirs", TYPE_LIST, (char *)dir.data, SOURCE_STATIC);
	}
	buf_fini(&listener);
	buf_fini(&dir);
}

static void describe_broker(struct admin_job *job, struct admin_item *item, struct report *rep)
{
	unsigned factor = settings_default_factor(rep->host);
	struct config_value v;
	uint32_t node = 0;
	struct entry e;

	if (!settings_find_broker(job, item, &node))
		return;
	add_dynamic(rep, node);
	if (!node)
		return;
	add_facts(rep, job->self);
	add_places(rep, job->r->connection);
	for (int i = 0; config_at(&rep->host->static_config, i, &v); i++) {
		const struct setting *s = v.setting;

		entry_init(&e, s->name, s);
		e.is_read_only = !s->override_since || !(OVERRIDE_KAFKAS >> s->override & 1);
		add_overrides(&e, rep->host, s->name, node);
		if (s->field == offsetof(struct config, replication_factor) && !v.is_set)
			add_number(&e, s->name, s, factor, SOURCE_DEFAULT);
		else if (s->field == offsetof(struct config, min_insync_replicas) &&
			 rep->host->cluster)
			add_number(&e, s->name, s, factor / 2 + 1, SOURCE_DEFAULT);
		else
			add_broker_values(&e, rep->host, &v);
		add_coarser_units(&e, s->name, rep->host);
		/* Kafka omits a throttle that is not set, and its tools cannot parse a null. */
		if (e.synonym_cnt || !strstr(s->name, ".throttled.rate"))
			report_add(rep, &e);
	}
}

/* ---- Groups ---- */

static void add_group_setting(struct report *rep, const struct share_setting *s, const char *group,
			      const struct buf *config)
{
	char dlq[SHARE_DLQ_LEN], default_name[64];
	const char *standard = share_setting_default(s, group, dlq);
	struct word own = share_setting_get(s, config);
	struct entry e = { .name = s->kafka_name, .help = s->help, .is_read_only = !s->name };

	e.type = s->max ? TYPE_INT : strcmp(standard, "true") != 0 ? TYPE_STRING : TYPE_BOOLEAN;
	if (own.len && (s->is_optional || !word_is(own, standard)))
		add_synonym(&e, s->kafka_name, own, SOURCE_GROUP);
	/* In Kafka, the default of each number is a broker setting. */
	snprintf(default_name, sizeof(default_name), "%s%s", s->max ? "group." : "", s->kafka_name);
	add_synonym(&e, default_name, word_of(standard), SOURCE_DEFAULT);
	report_add(rep, &e);
}

/* A group that does not exist has the defaults. */
static void describe_group(struct admin_job *job, struct admin_item *item, struct report *rep)
{
	struct coordinator *groups = rep->host->groups;
	struct buf config = { 0 };
	char name[TOPIC_TEXT_LEN];
	const struct be_group *g;
	struct be_why why;

	if (!item->key.name.len || !group_name_of(item->key.name, name)) {
		admin_fail(item, ERROR_INVALID_REQUEST, "the resource has no name");
		return;
	}
	g = groups ? coordinator_find(groups, name) : NULL;
	if (!share_may_see(job->r, g, &why)) {
		admin_fail(item, ERROR_GROUP_AUTHORIZATION_FAILED, "%s", why.text);
		return;
	}
	share_put_config(rep->host, g, &config);
	for (unsigned i = 0; share_setting_at(i); i++)
		add_group_setting(rep, share_setting_at(i), name, &config);
	rep->entries.err = rep->entries.err ?: config.err;
	buf_fini(&config);
}

/* ---- The requests ---- */

static void describe(struct admin_job *job, struct admin_item *item)
{
	struct call *q = &job->r->q, names = admin_fields(job, item);
	int32_t name_cnt = in_cnt(&names);
	struct report rep;

	report_init(&rep, job->r->host, &names);
	rep.name_cnt = name_cnt;
	rep.wants_synonyms = job->wants_synonyms;
	rep.wants_documentation = job->wants_documentation;
	/* Loggers and client metrics have none of Kafka's settings. */
	if (item->is_repeat && q->out->len > REPEATS_LEN_MAX)
		admin_fail(item, ERROR_INVALID_REQUEST, "the resource was described before");
	else if (item->type == RESOURCE_TOPIC)
		describe_topic(job, item, &rep);
	else if (item->type == RESOURCE_BROKER)
		describe_broker(job, item, &rep);
	else if (item->type == RESOURCE_GROUP)
		describe_group(job, item, &rep);
	else if (item->type != RESOURCE_LOGGER && item->type != RESOURCE_CLIENT_METRICS)
		admin_fail(item, ERROR_INVALID_REQUEST, "unknown resource type %d", item->type);
	else if (!item->key.name.len)
		admin_fail(item, ERROR_INVALID_REQUEST, "the resource has no name");
	out_error(q, item->error);
	out_str(q, item->message ? item->message : "");
	out_i8(q, item->type);
	out_text(q, item->key.name);
	report_finish(&rep, q);
	out_tags(q);
}

static void end_description(struct admin_job *job)
{
	out_tags(&job->r->q);
}

void admin_describe_configs(struct request *r)
{
	static const struct admin_ops ops = { describe, end_description };
	struct admin_job *job = admin_begin(r, &ops);
	struct call *q = &r->q;
	struct admin_item *item;

	if (!job)
		return;
	for (int32_t cnt = admin_in_cnt(q); cnt > 0 && (item = admin_add(job)); cnt--) {
		item->type = in_i8(q);
		in_topic_key(q, false, &item->key);
		item->pos = q->in.pos;
		for (int32_t left = in_cnt(q); left > 0 && !q->in.err; left--)
			in_text(q);
		in_tags(q);
		item->len = q->in.pos - item->pos;
	}
	job->wants_synonyms = in_i8(q);
	job->wants_documentation = q->version >= 3 && in_i8(q);
	admin_find_repeats(job);
	out_i32(q, 0); /* throttle time */
	out_cnt(q, (int32_t)job->cnt);
	admin_start(job);
}

static void out_resource(struct call *q, const char *name, enum resource_type type)
{
	out_str(q, name);
	out_i8(q, (int8_t)type);
	out_tags(q);
}

/* Like the list of all topics in Metadata, this list is public. */
void admin_list_config_resources(struct request *r)
{
	const int known = RESOURCE_TOPIC | RESOURCE_BROKER | RESOURCE_LOGGER |
			  RESOURCE_CLIENT_METRICS | RESOURCE_GROUP;
	const struct metadata *md = host_metadata(r->host);
	struct admin_job *job = admin_begin(r, NULL);
	struct call *q = &r->q;
	int32_t cnt = q->version >= 1 ? in_cnt(q) : 0;
	int types = q->version >= 1 && cnt <= 0 ? known : 0;
	uint32_t topic_cnt, shown_cnt = 0;
	bool is_valid = true;
	char self[16];

	for (; cnt > 0; cnt--) {
		uint8_t type = (uint8_t)in_i8(q);

		is_valid = is_valid && type & known && __builtin_popcount(type) == 1;
		types |= type;
	}
	if (!job)
		return;
	types = is_valid ? types : 0;
	topic_cnt = types & RESOURCE_TOPIC ? metadata_live_topic_cnt(md) : 0;
	for (uint32_t i = 0; i < topic_cnt; i++)
		shown_cnt += request_sees(r, metadata_live_topic_at(md, i));
	snprintf(self, sizeof(self), "%d", job->self);
	out_i32(q, 0); /* throttle time */
	out_error(q, is_valid ? ERROR_NONE : ERROR_UNSUPPORTED_VERSION);
	out_cnt(q, (int32_t)shown_cnt + !!(types & RESOURCE_LOGGER) + !!(types & RESOURCE_BROKER));
	if (types & RESOURCE_LOGGER)
		out_resource(q, self, RESOURCE_LOGGER);
	if (types & RESOURCE_BROKER)
		out_resource(q, self, RESOURCE_BROKER);
	for (uint32_t i = 0; i < topic_cnt; i++)
		if (request_sees(r, metadata_live_topic_at(md, i)))
			out_resource(q, metadata_live_topic_at(md, i)->name, RESOURCE_TOPIC);
	out_tags(q);
}
