/*
 * Replaces `--dir DIR` with the options in DIR/options and with `--config DIR/broker.conf`.
 *
 * The supervisor passes the result to each later broker process. A reload therefore does not see a
 * change to the file, which could name another mount or data directory than the one being served.
 */
#include "daemon/config/options_impl.h"

#include "lib/base/word_parse.h"

#include <ctype.h>
#include <limits.h>
#include <stdlib.h>

#define OPTIONS_MAX 64
#define BIT_OF(option) (1ULL << ((option) - OPT_HELP))

static_assert(OPT_SECRET - OPT_HELP < 64, "each option has a bit");

static constexpr uint64_t PATHS = BIT_OF(OPT_MOUNT) | BIT_OF(OPT_DATA) | BIT_OF(OPT_SOCKET) |
				  BIT_OF(OPT_CERTS) | BIT_OF(OPT_TOKENS) | BIT_OF(OPT_TLS_CERT) |
				  BIT_OF(OPT_TLS_KEY) | BIT_OF(OPT_CLIENT_CA) |
				  BIT_OF(OPT_SECURITY);
static constexpr uint64_t REPEATABLE = BIT_OF(OPT_KAFKA) | BIT_OF(OPT_ADVERTISE);
static constexpr uint64_t NOT_IN_FILE =
	BIT_OF(OPT_HELP) | BIT_OF(OPT_DIR) | BIT_OF(OPT_CONFIG) | BIT_OF(OPT_SET);

struct expansion {
	struct parse *p;
	const char *dir;
	uint64_t given, seen; /* the options on the command line, and in the file */
	int cnt, line_cnt;
};

static bool add(struct expansion *e, const struct option *o, struct word value, bool is_in_dir)
{
	struct buf b = { 0 };

	buf_printf(&b, "--%s%s%s%s%.*s", o->name, o->has_arg ? "=" : "", is_in_dir ? e->dir : "",
		   is_in_dir ? "/" : "", (int)value.len, value.len ? value.text : "");
	buf_put_u8(&b, 0);
	e->p->ret->expanded[e->cnt++] = (char *)b.data;
	return !buf_err(&b) || parse_fail(e->p, "out of memory");
}

static const struct option *find_option(struct word name)
{
	for (const struct option *o = broker_table; o->name; o++)
		if (word_is(name, o->name))
			return o;
	return NULL;
}

/* A shell would give these a meaning, and a path that included them would be created. */
static bool has_shell_syntax(struct word value)
{
	for (size_t i = 0; i < value.len; i++)
		if (iscntrl((unsigned char)value.text[i]))
			return true;
	return value.len &&
	       (memmem(value.text, value.len, " --", 3) || memmem(value.text, value.len, " #", 2) ||
		strchr("\"'~$#", *value.text) || strchr("\\;", value.text[value.len - 1]));
}

/* A line is `--NAME`, `--NAME VALUE` or `--NAME=VALUE`. */
static bool take_line(struct expansion *e, struct word line)
{
	bool has_dashes = word_take_prefix(&line, "--");
	struct word name = { line.text, MIN(strcspn(line.text, "=" WORD_SPACES), line.len) };
	struct word value = { line.text + name.len, line.len - name.len };
	const struct option *o = has_dashes ? find_option(name) : NULL;
	uint64_t bit = o ? BIT_OF(o->val) : 0;

	value = word_trim(value, WORD_SPACES);
	word_take_prefix(&value, "=");
	value = word_trim(value, WORD_SPACES);
	if (!has_dashes || bit & NOT_IN_FILE)
		return parse_fail(e->p, "expected an option such as '--rack a'; settings belong in "
					"broker.conf");
	if (!o)
		return parse_fail(e->p, "unknown option '--%.*s'", (int)MIN(name.len, 64U),
				  name.text);
	if (has_shell_syntax(value))
		return parse_fail(e->p, "a line has one option and its value, without quotes, "
					"variables, tabs, a comment or a final backslash");
	if (!o->has_arg != !value.len)
		return parse_fail(e->p, "option '--%s' %s value", o->name,
				  o->has_arg ? "needs a" : "takes no");
	if (e->seen & bit & ~REPEATABLE)
		return parse_fail(e->p, "option '--%s' is repeated", o->name);
	if (++e->line_cnt > OPTIONS_MAX)
		return parse_fail(e->p, "the file has more than %d options", OPTIONS_MAX);
	e->seen |= bit;
	return e->given & bit || add(e, o, value, bit & PATHS && *value.text != '/');
}

static bool take_lines(struct expansion *e, const char *path, struct word text)
{
	char place[PATH_MAX + 32];
	bool is_good = true;

	if (memchr(text.text, 0, text.len))
		return parse_fail(e->p, "%s has a NUL byte; save it as UTF-8", path);
	e->p->variable = place;
	for (unsigned number = 1; is_good && text.len; number++) {
		struct word line = word_trim(word_take_item(&text, '\n'), WORD_SPACES);

		snprintf(place, sizeof(place), "%s: line %u", path, number);
		is_good = !line.len || *line.text == '#' || take_line(e, line);
	}
	e->p->variable = NULL;
	return is_good;
}

static bool take_file(struct expansion *e)
{
	struct buf text = { 0 };
	char path[PATH_MAX];
	bool is_good;
	int r = -ENAMETOOLONG;

	if (snprintf(path, sizeof(path), "%s/options", e->dir) < PATH_MAX)
		r = config_read_file(path, &text);
	buf_put_u8(&text, 0);
	r = r ?: buf_err(&text);
	if (r)
		is_good = parse_fail(e->p, "cannot read %s: %s", path, strerror(-r));
	else
		is_good = take_lines(
			e, path, word_skip_bom((struct word){ (char *)text.data, text.len - 1 }));
	buf_fini(&text);
	return is_good;
}

/* Returns false if the arguments are invalid, which the caller's parser then reports. */
static bool scan(struct expansion *e, int argc, char **argv)
{
	int option;

	optind = 0;
	while ((option = getopt_long(argc, argv, "+:", broker_table, NULL)) >= OPT_HELP) {
		e->given |= BIT_OF(option);
		if (option == OPT_DIR)
			e->dir = optarg;
	}
	return option == -1 && optind == argc;
}

bool parse_expand_directory(struct parse *p, int *argc, char ***argv)
{
	struct expansion e = { .p = p };
	bool is_good = scan(&e, *argc, *argv);
	int option, idx;

	optind = 0;
	if (!is_good || !e.dir)
		return true;
	if (!*e.dir)
		return parse_fail(p, "--dir takes the name of a directory");
	p->ret->expanded = (char **)calloc((size_t)*argc + OPTIONS_MAX + 3, sizeof(char *));
	if (!p->ret->expanded)
		return parse_fail(p, "out of memory");
	p->ret->expanded[e.cnt++] = p->program;
	p->ret->expanded[e.cnt++] = **argv;
	is_good = take_file(&e) &&
		  (e.given & BIT_OF(OPT_CONFIG) ||
		   add(&e, find_option(word_of("config")), word_of("broker.conf"), true));
	while (is_good && (option = getopt_long(*argc, *argv, "+:", broker_table, &idx)) != -1)
		is_good = option == OPT_DIR || add(&e, &broker_table[idx], word_of(optarg), false);
	optind = 0;
	*argc = e.cnt - 1;
	*argv = p->ret->expanded + 1;
	return is_good;
}
