#ifndef TOPICFS_DAEMON_CONFIG_OPTIONS_IMPL_H
#define TOPICFS_DAEMON_CONFIG_OPTIONS_IMPL_H

#include "daemon/config/options.h"

#include <getopt.h>

/* The state of parsing one command line. */
struct parse {
	FILE *out, *err;
	char *program;		/* argv[0] */
	const char *name;	/* of the subcommand, "" before it is known */
	const char *refuse_env; /* the value of CONFIG_REFUSE_ENV, or NULL */
	const char *variable;	/* the environment variable or line that is being parsed, or NULL */
	bool has_url_option, has_secret; /* see parse_next() */
	enum command command;		 /* of the subcommand, if several share a parser */
	struct options *ret;
};

/* The values that getopt_long() returns for long options. They follow all characters. */
enum long_option {
	OPT_HELP = 256,
	OPT_MOUNT,
	OPT_DATA,
	OPT_DIR,
	OPT_NODE,
	OPT_LISTEN,
	OPT_CLUSTER,
	OPT_CERTS,
	OPT_BOOTSTRAP,
	OPT_NAME,
	OPT_RACK,
	OPT_CONFIG,
	OPT_SET,
	OPT_LOG_LEVEL,
	OPT_INTERVAL,
	OPT_COUNT,
	OPT_PRINT_OK,
	OPT_YES,
	OPT_SOCKET,
	OPT_KAFKA,
	OPT_HTTP,
	OPT_TOKENS,
	OPT_TLS_CERT,
	OPT_TLS_KEY,
	OPT_ADVERTISE,
	OPT_FROM_ENV,
	OPT_ANONYMOUS,
	OPT_USERS,
	OPT_CLIENT_CA,
	OPT_SECURITY,
	OPT_CONNECTIONS,
	OPT_FROM,
	OPT_SNAPSHOT,
	OPT_LIST,
	OPT_COPY,
	OPT_TAKE_OVER,
	OPT_REMOVE,
	OPT_KEEP_DAMAGED,
	OPT_DROP_DAMAGED,
	OPT_IGNORE_BUCKET,
	OPT_BUCKET,
	OPT_ONCE,
	OPT_RENEW,
	OPT_FORMAT,
	OPT_ATTEMPTS,
	OPT_DEAD_LETTERS,
	OPT_MAX_FAILURES,
	OPT_ALLOW_UNREAD,
	OPT_ALLOW_OTHER,
	/* These are in the order of struct bridge_options. */
	OPT_URL,
	OPT_TOKEN_FILE,
	OPT_USER,
	OPT_PASSWORD_FILE,
	OPT_CA_FILE,
	OPT_CERT_FILE,
	OPT_KEY_FILE,
	OPT_SECRET, /* rejected; getopt would otherwise take --token for --token-file */
};

// clang-format off
#define URL_OPTIONS \
	{ "url", required_argument, NULL, OPT_URL }, \
	{ "token-file", required_argument, NULL, OPT_TOKEN_FILE }, \
	{ "user", required_argument, NULL, OPT_USER }, \
	{ "password-file", required_argument, NULL, OPT_PASSWORD_FILE }, \
	{ "ca-file", required_argument, NULL, OPT_CA_FILE }, \
	{ "cert-file", required_argument, NULL, OPT_CERT_FILE }, \
	{ "key-file", required_argument, NULL, OPT_KEY_FILE }, \
	{ "token", required_argument, NULL, OPT_SECRET }, \
	{ "password", required_argument, NULL, OPT_SECRET }
// clang-format on

#define URL_HELP                                                                                   \
	"\n"                                                                                       \
	"To connect from any machine (defaults: TOPICFS_URL, TOPICFS_TOKEN_FILE and so on):\n"     \
	"  --url URL,...        HTTP gateways, as in https://broker1:8443\n"                       \
	"  --ca-file FILE       authorities to trust (default: those of the system)\n"             \
	"  --token-file FILE    log in with a token; the file is read again if it changes\n"       \
	"  --user NAME, --password-file FILE\n"                                                    \
	"                       log in with a password\n"                                          \
	"  --cert-file FILE, --key-file FILE\n"                                                    \
	"                       log in with a certificate\n"

/* The sources of settings, which are applied after all options are known. */
struct broker_sources {
	const char *file;
	uint64_t given; /* bit N: option OPT_HELP + N is on the command line */
	unsigned set_cnt;
	char **sets; /* --set values, in order; borrowed pointers in an array of argc */
};

/* Prints an error, sets the exit status, and returns false. */
bool parse_fail(struct parse *p, const char *fmt, ...) PRINTF_LIKE(2, 3);
void parse_fail_option(struct parse *p, int answer, char **argv);
MUST_CHECK bool parse_u32(const char *text, uint32_t min, uint32_t max, uint32_t *ret);
/* Parses optarg. Returns false after parse_fail(). */
MUST_CHECK bool parse_log_level(struct parse *p, enum log_level *ret);

/* options_broker.c */
extern const struct option broker_table[], mount_table[];
extern const char broker_help[], mount_help[];
void parse_broker(struct parse *p, int argc, char **argv);
void parse_mount(struct parse *p, int argc, char **argv);
/* Applies the settings to p->ret->broker.config. Returns false after parse_fail(). */
MUST_CHECK bool parse_sources(struct parse *p, const struct broker_sources *sources);
/* Sets remote.storage.url there. Returns false after parse_fail(). */
MUST_CHECK bool parse_url(struct parse *p, const char *url);

/* options_directory.c */
/* If the broker's arguments have --dir, replaces them with p->ret->expanded, without the program's
 * name. Returns false after parse_fail(). */
MUST_CHECK bool parse_expand_directory(struct parse *p, int *argc, char ***argv);

/* options_backup.c */
extern const struct option restore_table[], verify_table[], rescue_table[];
void parse_restore(struct parse *p, int argc, char **argv);
void parse_verify(struct parse *p, int argc, char **argv);
void parse_rescue(struct parse *p, int argc, char **argv);

/* options_thin.c */
/* Like getopt_long(), but stores the values of URL_OPTIONS in p->ret->bridge and skips them. */
int parse_next(struct parse *p, int argc, char **argv, const char *flags,
	       const struct option *table);
/* Checks those options against the local broker, which may be NULL. Sets bridge.urls if the command
 * must use gateways. Returns false after parse_fail(). */
MUST_CHECK bool parse_check_broker(struct parse *p, const char *broker, bool is_required);
bool parse_is_thin_mount(int argc, char **argv);
void parse_thin_mount(struct parse *p, int argc, char **argv);
void parse_file(struct parse *p, int argc, char **argv);

/* options_work.c */
void parse_work(struct parse *p, int argc, char **argv);
void parse_pipe(struct parse *p, int argc, char **argv);
void parse_sandbox(struct parse *p, int argc, char **argv);

#endif
