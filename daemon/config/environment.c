#include "daemon/config/environment.h"

#include "lib/base/word_parse.h"
#include "shared/bridge/options.h"

#include <ctype.h>
#include <stdlib.h>
#include <unistd.h>

#define PREFIX "TOPICFS_"
#define SET_PREFIX PREFIX "SET_"
/* Like SET_PREFIX, which overrides it, but an unknown setting only causes a warning. The Helm chart
 * needs that, because it must also work with the image of an older release. */
#define OPTIONAL_PREFIX PREFIX "OPTIONAL_"
/* A variable this close to an option's is reported as a likely misspelling. */
#define DISTANCE_MAX 2U

struct variable {
	char name[2 * ENVIRONMENT_NAME_MAX]; /* truncated if it is longer */
	const char *value;
};

static bool has_variable(const struct option *o)
{
	return strcmp(o->name, "help") != 0 && strcmp(o->name, "set") != 0 &&
	       strcmp(o->name, "from-env") != 0 && strcmp(o->name, "dir") != 0;
}

static void name_of(const struct option *o, char ret[ENVIRONMENT_NAME_MAX])
{
	snprintf(ret, ENVIRONMENT_NAME_MAX, PREFIX "%s", o->name);
	for (char *c = ret; *c; c++)
		*c = (char)(*c == '-' ? '_' : toupper((unsigned char)*c));
}

const char *environment_option(const struct option *o, char ret_name[ENVIRONMENT_NAME_MAX])
{
	const char *value;

	name_of(o, ret_name);
	value = has_variable(o) ? getenv(ret_name) : NULL;
	return value && *value ? value : NULL;
}

/* NAME_PORT, NAME_PORT_9092_TCP_ADDR, NAME_SERVICE_HOST, NAME_SERVICE_PORT_HTTP and the like. */
static bool is_service_variable(const char *name)
{
	const char *last = strrchr(name, '_');

	return strstr(name, "_PORT_") || strstr(name, "_SERVICE_HOST") || !strcmp(last, "_PORT");
}

/* Returns false for an entry of the environment that cannot be an option or a setting. */
static bool parse_variable(const char *entry, struct variable *ret)
{
	size_t len = strcspn(entry, "=");

	if (!word_starts_with(word_of(entry), PREFIX) || !entry[len] || !entry[len + 1])
		return false;
	snprintf(ret->name, sizeof(ret->name), "%.*s", (int)len, entry);
	ret->value = entry + len + 1;
	return !is_service_variable(ret->name);
}

/* Turns LOG_ROLL_MS into log.roll.ms. */
static void setting_of(const char *suffix, char *ret, size_t len)
{
	snprintf(ret, len, "%s", suffix);
	for (char *c = ret; *c; c++)
		*c = (char)(*c == '_' ? '.' : tolower((unsigned char)*c));
}

static bool is_setting(const char *suffix)
{
	char setting[2 * ENVIRONMENT_NAME_MAX];
	struct config_value value;
	struct config c;

	config_init(&c);
	setting_of(suffix, setting, sizeof(setting));
	return config_find(&c, setting, &value) || bucket_setting_find(setting, strlen(setting));
}

static bool is_optional_setting(const char *name)
{
	return word_starts_with(word_of(name), OPTIONAL_PREFIX) &&
	       is_setting(name + strlen(OPTIONAL_PREFIX));
}

static int apply_setting(struct config *c, const struct variable *v, const char *prefix,
			 char ret_sentence[SENTENCE_MAX])
{
	char setting[sizeof(v->name)], sentence[SENTENCE_MAX] = "out of memory";
	struct buf line = { 0 };
	int err;

	setting_of(v->name + strlen(prefix), setting, sizeof(setting));
	buf_printf(&line, "%s=%s", setting, v->value);
	err = buf_err(&line);
	if (!err)
		err = config_set(c, (const char *)line.data, line.len, sentence);
	buf_fini(&line);
	return err ? sentence_refuse(ret_sentence, "%s: %s", v->name, sentence) : 0;
}

int environment_settings(struct config *c, char ret_sentence[SENTENCE_MAX])
{
	struct variable v;
	int err = 0;

	for (char **entry = environ; *entry && !err; entry++)
		if (parse_variable(*entry, &v) && is_optional_setting(v.name))
			err = apply_setting(c, &v, OPTIONAL_PREFIX, ret_sentence);
	for (char **entry = environ; *entry && !err; entry++)
		if (parse_variable(*entry, &v) && word_starts_with(word_of(v.name), SET_PREFIX))
			err = apply_setting(c, &v, SET_PREFIX, ret_sentence);
	return err;
}

/* Looks for an option's variable that is closer to the name than best. Returns the new best. */
static unsigned find_nearest(const struct option *table, const char *name, unsigned best,
			     char ret[ENVIRONMENT_NAME_MAX])
{
	for (const struct option *o = table; o->name; o++) {
		char candidate[ENVIRONMENT_NAME_MAX];
		unsigned distance;

		name_of(o, candidate);
		distance = setting_distance(name, strlen(name), candidate, strlen(candidate));
		if (!has_variable(o) || distance >= best)
			continue;
		best = distance;
		memcpy(ret, candidate, sizeof(candidate));
	}
	return best;
}

/* The supervisor passes these to the next broker process. */
static bool is_internal(const char *name)
{
	return !strcmp(name, CONFIG_KEPT_ENV) || !strcmp(name, PREFIX "RELAY");
}

/* A container may set these for the commands that run next to its broker. */
static bool is_for_thin_clients(const char *name)
{
	static const char *const names[] = { "TOPICFS_URL", BRIDGE_LOGIN_VARIABLES };

	/* A misspelled TOPICFS_TOKENS or TOPICFS_USERS must still be reported. */
	for (size_t i = 0; getenv("TOPICFS_URL") && i < ARRAY_CNT(names); i++)
		if (!strcmp(name, names[i]))
			return true;
	return false;
}

void environment_warn(const struct option *const *tables, FILE *out)
{
	char nearest[ENVIRONMENT_NAME_MAX];
	struct variable v;

	for (char **entry = environ; *entry; entry++) {
		unsigned distance = UINT32_MAX;

		if (!parse_variable(*entry, &v) || word_starts_with(word_of(v.name), SET_PREFIX) ||
		    !strcmp(v.name, CONFIG_REFUSE_ENV) || is_internal(v.name) ||
		    is_optional_setting(v.name) || is_for_thin_clients(v.name))
			continue;
		for (const struct option *const *table = tables; *table; table++)
			distance = find_nearest(*table, v.name, distance, nearest);
		if (!distance)
			continue;
		fprintf(out, "topicfs: warning: ignoring the unknown variable %s", v.name);
		if (is_setting(v.name + strlen(PREFIX)))
			fprintf(out, "; did you mean " SET_PREFIX "%s?", v.name + strlen(PREFIX));
		else if (distance <= DISTANCE_MAX)
			fprintf(out, "; did you mean %s?", nearest);
		fputc('\n', out);
	}
}
