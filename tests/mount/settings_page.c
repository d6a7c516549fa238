/*
 * Copies a page of the manual from stdin to stdout, and regenerates its tables of settings. A table
 * follows a comment that contains "settings-page NAME", and ends at the next comment.
 */
#include "daemon/config/config.h"
#include "raft/metadata/group_config.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

struct unit {
	int64_t size;
	const char *name;
};

static void print_value(const struct setting *s, int64_t value)
{
	static const struct unit times[] = { { SETTING_DAY, "d" },
					     { SETTING_HOUR, "h" },
					     { 60000, "m" },
					     { 1000, "s" },
					     { 1, "ms" } };
	static const struct unit sizes[] = {
		{ GIB, "GiB" }, { MIB, "MiB" }, { KIB, "KiB" }, { 1, "" }
	};
	const struct unit *unit = s->unit == UNIT_BYTES ? sizes : times;

	if (s->type == SETTING_CHOICE) {
		fputs(s->choices[value], stdout);
	} else if (s->type == SETTING_RATIO) {
		printf("%g", (double)value / RATIO_ONE);
	} else if (value == INT64_MAX) {
		fputs("unlimited", stdout);
	} else if (s->unit == UNIT_COUNT || value <= 0 || value == INT32_MAX) {
		printf("%" PRId64, value);
	} else {
		for (value *= setting_unit_ms(s) ?: 1; value % unit->size;)
			unit++;
		printf("%" PRId64 "%s", value / unit->size, unit->name);
	}
}

static void print_range(const struct setting *s)
{
	if (s->type == SETTING_TEXT) {
		printf("at most %" PRId64 " bytes", s->max);
	} else if (s->type == SETTING_RATIO) {
		fputs("0 to 1", stdout);
	} else if (s->type == SETTING_CHOICE) {
		for (unsigned i = 0; s->choices[i]; i++)
			printf("%s%s", i ? ", " : "", s->choices[i]);
	} else {
		print_value(s, s->min);
		fputs(s->max == INT64_MAX ? " or more" : " to ", stdout);
		if (s->max != INT64_MAX)
			print_value(s, s->max);
		fputs(s->is_nonzero ? ", but not 0" : "", stdout);
	}
}

static void print_row(const struct setting *s, bool has_default)
{
	if (s->page)
		printf("| [`%s`](%s) | ", s->name, s->page);
	else
		printf("| `%s` | ", s->name);
	if (s->broker_name)
		printf("`%s` | ", s->broker_name);
	if (has_default && s->type != SETTING_TEXT)
		print_value(s, s->def);
	fputs(" | ", stdout);
	print_range(s);
	printf(" | %s |\n", s->help);
}

static void print_table(const struct setting *table, unsigned cnt, bool has_broker_name)
{
	printf("| Setting |%s Default | Values | Meaning |\n|---|---|---|---|%s\n",
	       has_broker_name ? " Broker setting |" : "", has_broker_name ? "---|" : "");
	for (const struct setting *s = table; s < table + cnt; s++) {
		if (!!s->broker_name == has_broker_name && !strcasestr(s->help, "has no effect"))
			print_row(s, has_broker_name || !s->is_optional);
	}
}

static void print_broker(void)
{
#define ROW(member, text, ...) { .name = (text), __VA_ARGS__ },
	const struct setting settings[] = { BROKER_SETTINGS(ROW) };

	print_table(settings, ARRAY_CNT(settings), false);
	puts("| [`io.refuse`](#disable-kernel-features) |  | a list of io_uring, o_direct, splice, "
	     "supervisor | Features to disable |");
}

static void print_bucket(void)
{
	puts("| Setting | Values | Meaning |\n|---|---|---|");
	for (unsigned i = 0; i < BUCKET_SETTING_CNT; i++) {
		const struct bucket_setting *s = &bucket_setting_table[i];

		printf("| `%s` | %s | %c%s |\n", s->name, s->values, toupper(*s->help),
		       s->help + 1);
	}
}

/* A table without rows gets no header either. */
static void print_version(const char *prefix, const char *name, unsigned since, bool *has_header)
{
	if (since <= WIRE_OLDEST)
		return;
	if (!*has_header)
		puts("| Setting | Wire version |\n|---|---|");
	*has_header = true;
	printf("| %s`%s` | %u |\n", prefix, name, since);
}

static void print_versions(const struct setting *table, unsigned cnt, bool *has_header)
{
	for (const struct setting *s = table; s < table + cnt; s++) {
		print_version("", s->name, s->since, has_header);
		print_version("A dynamic ", s->broker_name, s->override_since, has_header);
	}
}

/* Returns false if the line starts no table. */
static bool print_section(const char *line)
{
	if (strstr(line, "settings-page broker"))
		print_broker();
	if (strstr(line, "settings-page bucket"))
		print_bucket();
	if (strstr(line, "settings-page defaults") || strstr(line, "settings-page topic"))
		print_table(topic_settings, TOPIC_SETTING_CNT, strstr(line, "defaults"));
	if (strstr(line, "settings-page group"))
		print_table(group_setting_table, GROUP_SETTING_CNT, false);
	if (strstr(line, "settings-page versions")) {
		bool has_header = false;

		print_versions(topic_settings, TOPIC_SETTING_CNT, &has_header);
		print_versions(group_setting_table, GROUP_SETTING_CNT, &has_header);
	}
	return strstr(line, "settings-page ");
}

int main(void)
{
	bool is_in_table = false;
	char *line = NULL;
	size_t cap = 0;

	while (getline(&line, &cap, stdin) > 0) {
		if (is_in_table && strncmp(line, "<!--", 4) != 0)
			continue;
		fputs(line, stdout);
		is_in_table = print_section(line);
	}
	free(line);
	return is_in_table || fflush(stdout);
}
