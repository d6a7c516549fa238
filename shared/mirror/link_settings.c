#include "shared/mirror/link_settings.h"

#include "lib/base/word_parse.h"
#include "shared/mirror/name_filter.h"

#define TOPIC_PREFIX "topic."
#define LIST_MAX 16384
#define TEXT_MAX 1024
#define HOST_MAX 255U
#define HOUR_MS (3600LL * 1000)

static const char *const protocols[] = { "PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL", NULL };
static const char *const protocol_aliases[] = { "plaintext", "PLAINTEXT",      "ssl",
						"SSL",	     "sasl_plaintext", "SASL_PLAINTEXT",
						"sasl_ssl",  "SASL_SSL",       NULL };
static const char *const mechanisms[] = { "PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER",
					  NULL };
static const char *const identifications[] = { "none", "https", NULL };

#define TEXT(setting_name, len) .name = (setting_name), .type = SETTING_TEXT, .max = (len)
#define NUM(setting_name, ...) .name = (setting_name), AS_NUM(__VA_ARGS__)
#define CHOICE(setting_name, names)                                                                \
	.name = (setting_name), .type = SETTING_CHOICE, .choices = (names)

/* clang-format off */
const struct setting link_setting_table[LINK_SETTING_CNT] = {
	[LINK_BOOTSTRAP_SERVERS] = { TEXT("bootstrap.servers", 4096),
		.help = "Brokers of the source, as HOST:PORT, separated by commas" },
	[LINK_TOPICS] = { TEXT("topics", LIST_MAX),
		.help = "Patterns of the topics to mirror, separated by commas" },
	[LINK_TOPICS_EXCLUDE] = { TEXT("topics.exclude", LIST_MAX),
		.help = "Patterns of the topics to leave out" },
	[LINK_GROUPS] = { TEXT("groups", LIST_MAX),
		.help = "Patterns of the groups whose offsets are copied" },
	[LINK_GROUPS_EXCLUDE] = { TEXT("groups.exclude", LIST_MAX),
		.help = "Patterns of the groups to leave out" },
	[LINK_FOLLOW_LOG_START] = { TEXT("follow.log.start", LIST_MAX),
		.help = "Patterns of the mirrors that delete records when the source does" },
	[LINK_BYTE_RATE] = { NUM("byte.rate", BYTES, 0, INT64_MAX / 1000000, 0),
		.help = "Bytes per second that the link may copy; 0 means no limit" },
	[LINK_SYNC_INTERVAL_MS] = { NUM("sync.interval.ms", MS, 10, 24 * HOUR_MS, 5000),
		.help = "How often topics, settings, group offsets and schemas are compared" },
	[LINK_PROMOTE_QUIET_MS] = { NUM("promote.quiet.ms", MS, 0, HOUR_MS, 2000),
		.help = "How long the source must get no record before promote succeeds" },
	[LINK_PROMOTE_TIMEOUT_MS] = { NUM("promote.timeout.ms", MS, 100, 24 * HOUR_MS, 30000),
		.help = "How long promote and reverse wait before they fail" },
	[LINK_CLIENT_ID] = { TEXT("client.id", 255),
		.help = "The client ID in requests to the source" },
	[LINK_REQUEST_TIMEOUT_MS] = { NUM("request.timeout.ms", MS, 100, HOUR_MS, 15000),
		.help = "How long the source may be silent while a response is due" },
	[LINK_SECURITY_PROTOCOL] = { CHOICE("security.protocol", protocols),
		.aliases = protocol_aliases, .help = "How the link connects to the source" },
	[LINK_SSL_CA] = { TEXT("ssl.ca.location", TEXT_MAX),
		.help = "A PEM file with the trusted certificates; defaults to the system's" },
	[LINK_SSL_CERTIFICATE] = { TEXT("ssl.certificate.location", TEXT_MAX),
		.help = "A PEM file with the link's client certificate" },
	[LINK_SSL_KEY] = { TEXT("ssl.key.location", TEXT_MAX),
		.help = "A PEM file with the key of that certificate" },
	[LINK_SSL_KEY_PASSWORD_FILE] = { TEXT("ssl.key.password.file", TEXT_MAX),
		.help = "A file with the password of that key" },
	[LINK_SSL_IDENTIFICATION] = {
		CHOICE("ssl.endpoint.identification.algorithm", identifications), .def = 1,
		.help = "With none, a broker's certificate need not match its host name" },
	[LINK_SASL_MECHANISM] = { CHOICE("sasl.mechanism", mechanisms),
		.help = "How the link logs in" },
	[LINK_SASL_USERNAME] = { TEXT("sasl.username", 255),
		.help = "The user, or the client ID for the token endpoint" },
	[LINK_SASL_PASSWORD_FILE] = { TEXT("sasl.password.file", TEXT_MAX),
		.help = "A file with the password, or the client secret for the token endpoint" },
	[LINK_TOKEN_FILE] = { TEXT("sasl.oauthbearer.token.file", TEXT_MAX),
		.help = "A file with the token, which is read again for each login" },
	[LINK_TOKEN_URL] = { TEXT("sasl.oauthbearer.token.endpoint.url", TEXT_MAX),
		.help = "The endpoint that issues tokens for client credentials" },
	[LINK_TOKEN_SCOPE] = { TEXT("sasl.oauthbearer.scope", TEXT_MAX),
		.help = "The scope to request there" },
	[LINK_REGISTRY_URL] = { TEXT("schema.registry.url", TEXT_MAX),
		.help = "The source's schema registry, whose schemas are imported" },
	[LINK_REGISTRY_USER_INFO_FILE] = { TEXT("schema.registry.user.info.file", TEXT_MAX),
		.help = "A file with USER:PASSWORD for that registry" },
	[LINK_REGISTRY_CA] = { TEXT("schema.registry.ssl.ca.location", TEXT_MAX),
		.help = "A PEM file with its trusted certificates; defaults to ssl.ca.location" },
	[LINK_SUBJECTS] = { TEXT("subjects", LIST_MAX),
		.help = "Patterns of the subjects to import" },
};

static const char *const default_texts[LINK_SETTING_CNT] = {
	[LINK_TOPICS_EXCLUDE] = "__.*,.*\\.unmirrored(\\.[0-9]+)?",
	[LINK_FOLLOW_LOG_START] = ".*-repartition",
	[LINK_CLIENT_ID] = "topicfs-mirror",
	[LINK_SUBJECTS] = ".*",
};

static const struct setting_refusal refusals[] = {
	{ "basic.auth.user.info", NULL, "use schema.registry.user.info.file" },
	{ "isolation.level", NULL, "a link always copies only committed records" },
	{ "sasl.jaas.config", NULL, "use sasl.username and sasl.password.file" },
	{ "sasl.mechanisms", NULL, "use sasl.mechanism" },
	{ "sasl.oauthbearer.client.id", NULL, "use sasl.username" },
	{ "sasl.oauthbearer.client.secret", NULL, "use sasl.password.file" },
	{ "sasl.password", NULL,
	  "every mount receives a link's settings, so use sasl.password.file" },
	{ "ssl.key.password", NULL,
	  "every mount receives a link's settings, so use ssl.key.password.file" },
	{ "ssl.keystore.location", NULL,
	  "use ssl.certificate.location and ssl.key.location, with PEM files" },
	{ "ssl.truststore.location", NULL, "use ssl.ca.location, with a PEM file" },
};
/* clang-format on */

static void reset(struct link_settings *s, enum link_setting i)
{
	s->set &= ~(1ULL << i);
	s->num[i] = link_setting_table[i].def;
	s->text[i] = word_of(default_texts[i] ? default_texts[i] : "");
}

void link_settings_init(struct link_settings *s)
{
	*s = (struct link_settings){ 0 };
	for (unsigned i = 0; i < LINK_SETTING_CNT; i++)
		reset(s, i);
}

bool link_setting_is_path(enum link_setting s)
{
	return (s >= LINK_SSL_CA && s <= LINK_SSL_KEY_PASSWORD_FILE) ||
	       s == LINK_SASL_PASSWORD_FILE || s == LINK_TOKEN_FILE ||
	       s == LINK_REGISTRY_USER_INFO_FILE || s == LINK_REGISTRY_CA;
}

bool link_split_address(struct word item, struct word *ret_host, uint16_t *ret_port)
{
	static const struct setting port = { NUM("port", COUNT, 1, UINT16_MAX, 0) };
	const char *scheme = memmem(item.text, item.len, "://", 3), *end = item.text + item.len;
	const char *start = scheme ? scheme + 3 : item.text;
	const char *colon = memrchr(start, ':', (size_t)(end - start));
	struct word host = { start, colon ? (size_t)(colon - start) : 0 };
	char message[SENTENCE_MAX];
	int64_t number;

	if (!host.len ||
	    setting_parse(&port, colon + 1, (size_t)(end - colon - 1), &number, message))
		return false;
	if (host.len > 2 && *host.text == '[' && colon[-1] == ']')
		host = (struct word){ host.text + 1, host.len - 2 };
	else if (memchr(host.text, ':', host.len))
		return false;
	for (size_t i = 0; i < host.len; i++)
		if (host.text[i] <= ' ' || host.text[i] > '~' || strchr("[]/@", host.text[i]))
			return false;
	*ret_host = host;
	*ret_port = (uint16_t)number;
	return host.len <= HOST_MAX;
}

static int check_servers(struct word list, char ret_message[SENTENCE_MAX])
{
	struct word item, host;
	uint16_t port;

	while (name_filter_next(&list, &item))
		if (!link_split_address(item, &host, &port))
			return sentence_refuse(
				ret_message, "bootstrap.servers must list HOST:PORT, not \"%.*s\"",
				(int)MIN(item.len, (size_t)64), item.text);
	return 0;
}

static int check_patterns(const char *name, struct word list, char ret_message[SENTENCE_MAX])
{
	char why[SENTENCE_MAX] = "out of memory";
	struct name_filter f;
	int r = name_filter_init(&f, list, why);

	name_filter_fini(&f);
	if (r)
		sentence_refuse(ret_message, "%s: %s", name, why);
	return r;
}

static int check_url(const char *name, struct word url, char ret_message[SENTENCE_MAX])
{
	if (!word_starts_with(url, "http://") && !word_starts_with(url, "https://"))
		return sentence_refuse(ret_message, "%s must start with http:// or https://", name);
	if (memchr(url.text, '@', url.len))
		return sentence_refuse(ret_message, "%s must not contain a user or a password",
				       name);
	return 0;
}

static int check_text(enum link_setting i, struct word value, char ret_message[SENTENCE_MAX])
{
	const char *name = link_setting_table[i].name;

	for (size_t pos = 0; pos < value.len; pos++)
		if ((uint8_t)value.text[pos] < ' ' && value.text[pos] != '\t')
			return sentence_refuse(ret_message, "%s has a control character", name);
	if (i == LINK_BOOTSTRAP_SERVERS)
		return check_servers(value, ret_message);
	if (link_setting_table[i].max == LIST_MAX)
		return check_patterns(name, value, ret_message);
	if (i == LINK_TOKEN_URL || i == LINK_REGISTRY_URL)
		return check_url(name, value, ret_message);
	if (link_setting_is_path(i) && *value.text != '/')
		return sentence_refuse(ret_message, "%s must be an absolute path on the brokers",
				       name);
	return 0;
}

static int apply_topic_line(struct link_settings *s, struct setting_line l,
			    char ret_message[SENTENCE_MAX])
{
	struct topic_config defaults;
	struct setting_change change;
	int r;

	l.name += strlen(TOPIC_PREFIX);
	l.name_len -= strlen(TOPIC_PREFIX);
	topic_config_defaults(&defaults);
	r = topic_change_parse(&l, &defaults, &change, ret_message);
	if (r)
		return r;
	if (change.setting == TOPIC_NUM_PARTITIONS)
		return sentence_refuse(ret_message,
				       "a mirror has as many partitions as its source");
	s->topic[change.setting] = (struct word){ l.value, l.value_len };
	return 0;
}

static int apply_line(struct link_settings *s, const struct setting_line *l,
		      char ret_message[SENTENCE_MAX])
{
	const struct word value = { l->value, l->value_len };
	int i = setting_find(link_setting_table, LINK_SETTING_CNT, l->name, l->name_len), r;

	if (word_starts_with((struct word){ l->name, l->name_len }, TOPIC_PREFIX))
		return apply_topic_line(s, *l, ret_message);
	if (i < 0)
		return setting_refuse_unknown(link_setting_table, LINK_SETTING_CNT, refusals,
					      ARRAY_CNT(refusals), l->name, l->name_len,
					      ret_message);
	reset(s, i);
	if (!value.len)
		return 0;
	r = setting_parse(&link_setting_table[i], value.text, value.len, &s->num[i], ret_message);
	if (!r && link_setting_table[i].type == SETTING_TEXT)
		r = check_text(i, value, ret_message);
	s->text[i] = value;
	s->set |= 1ULL << i;
	return r;
}

int link_settings_apply(struct link_settings *s, struct word text, char ret_message[SENTENCE_MAX])
{
	struct setting_line l;
	size_t pos = 0;
	int r;

	while ((r = setting_next_line(text.text, text.len, &pos, &l, ret_message)) > 0) {
		r = apply_line(s, &l, ret_message);
		if (r)
			break;
	}
	return r;
}

static int check_login(const struct link_settings *s, char ret_message[SENTENCE_MAX])
{
	bool is_oauth = s->num[LINK_SASL_MECHANISM] == LINK_OAUTHBEARER;

	if (is_oauth && !s->text[LINK_TOKEN_FILE].len == !s->text[LINK_TOKEN_URL].len)
		return sentence_refuse(ret_message, "OAUTHBEARER requires either %s or %s",
				       link_setting_table[LINK_TOKEN_FILE].name,
				       link_setting_table[LINK_TOKEN_URL].name);
	if (is_oauth && s->text[LINK_TOKEN_FILE].len)
		return 0;
	if (!s->text[LINK_SASL_USERNAME].len || !s->text[LINK_SASL_PASSWORD_FILE].len)
		return sentence_refuse(ret_message,
				       "%s requires sasl.username and sasl.password.file",
				       mechanisms[s->num[LINK_SASL_MECHANISM]]);
	return 0;
}

int link_settings_check(const struct link_settings *s, char ret_message[SENTENCE_MAX])
{
	struct word servers = s->text[LINK_BOOTSTRAP_SERVERS], item;

	if (!name_filter_next(&servers, &item))
		return sentence_refuse(ret_message, "bootstrap.servers is not set");
	if (!s->text[LINK_SSL_CERTIFICATE].len != !s->text[LINK_SSL_KEY].len)
		return sentence_refuse(ret_message, "ssl.certificate.location and ssl.key.location "
						    "must be set together");
	return s->num[LINK_SECURITY_PROTOCOL] >= LINK_SASL_PLAINTEXT ? check_login(s, ret_message)
								     : 0;
}

static void print(const struct link_settings *s, enum link_setting i, struct buf *out)
{
	const struct setting *setting = &link_setting_table[i];

	if (setting->type == SETTING_TEXT)
		buf_printf(out, "%s=%.*s\n", setting->name, (int)s->text[i].len, s->text[i].text);
	else
		setting_print(setting, s->num[i], NULL, out);
}

/* The text is stored, and older brokers read neither units nor booleans in uppercase. */
static void print_topic(const struct setting *setting, struct word value, struct buf *out)
{
	char message[SENTENCE_MAX];
	int64_t num;

	buf_put_str(out, TOPIC_PREFIX);
	if ((setting->type == SETTING_NUM || setting->choices == setting_booleans) &&
	    !setting_parse(setting, value.text, value.len, &num, message))
		setting_print(setting, num, NULL, out);
	else
		buf_printf(out, "%s=%.*s\n", setting->name, (int)value.len, value.text);
}

void link_settings_print(const struct link_settings *s, bool with_defaults, struct buf *out)
{
	for (unsigned i = 0; i < LINK_SETTING_CNT; i++)
		if (s->set >> i & 1)
			print(s, i, out);
	for (unsigned i = 0; i < TOPIC_SETTING_CNT; i++)
		if (s->topic[i].len)
			print_topic(&topic_settings[i], s->topic[i], out);
	for (unsigned i = 0; with_defaults && i < LINK_SETTING_CNT; i++) {
		if (s->set >> i & 1)
			continue;
		buf_put_str(out, "# ");
		print(s, i, out);
	}
}
