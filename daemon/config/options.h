/*
 * The command line (docs/topicfs.1): subcommands with long options in the GNU manner.
 */
#ifndef TOPICFS_DAEMON_OPTIONS_H
#define TOPICFS_DAEMON_OPTIONS_H

#include "daemon/config/cluster_list.h"
#include "daemon/config/config.h"
#include "lib/base/log.h"
#include "shared/bridge/options.h"

#include <stdio.h>

struct relay;

/* What is wrong with a command line ends in this exit status. */
#define EXIT_USAGE 2

/* The size of a variable with several values of one option. */
#define OPTION_LIST_MAX 4096

enum command {
	COMMAND_NONE, /* nothing is left to do: help was printed, or a refusal */
	COMMAND_BROKER,
	COMMAND_MOUNT,
	COMMAND_VERIFY,
	COMMAND_DUMP,
	COMMAND_BENCH,
	COMMAND_CERT,
	COMMAND_INIT,
	COMMAND_TOP,
	COMMAND_BESIDE,
	COMMAND_RELOAD,
	COMMAND_PREPARE_STOP,
	COMMAND_RESCUE,
	COMMAND_FILE,
	COMMAND_RESTORE,
	COMMAND_VERIFY_BUCKET,
	COMMAND_WORK,
	COMMAND_PIPE,
	COMMAND_HEALTH,
	COMMAND_SANDBOX,
	COMMAND_THIN_MOUNT,
	COMMAND_BACKUP,
};

/* How often --kafka and --advertise may be given. */
#define OPTION_REPEATS_MAX 8

/* Strings are borrowed from argv, the environment or struct options. */
struct broker_options {
	const char *mount; /* NULL: the broker has no mount */
	const char *data;
	const char *socket; /* NULL: SOCKET_NAME in the data directory */
	/* The addresses of the gateways that the supervisor runs; NULL: it does not run that one.
	 */
	const char *kafka, *http;
	const char *tokens, *tls_cert, *tls_key, *client_ca,
		*security; /* for those gateways, or NULL */
	/* All values of --kafka and of --advertise. The arrays end with NULL. */
	const char *listeners[OPTION_REPEATS_MAX + 1], *advertise[OPTION_REPEATS_MAX + 1];
	const char *max_connections;
	bool is_anonymous, has_users;
	bool is_from_env;
	uint32_t node;	  /* 1 where it is not given */
	const char *rack; /* "" where it is not given */
	/* "HOST:PORT", and "ID@HOST:PORT,..." of all brokers, checked; "": this broker is alone. */
	const char *listen, *cluster;
	/* Of a mount without a broker: "HOST:PORT,..." of brokers, and its name; NULL: a broker's.
	 */
	const char *bootstrap, *name;
	/* Of a bucket mount: --bucket, which is also in `config`, and --snapshot or "". Otherwise
	 * both are NULL. */
	const char *bucket, *snapshot;
	const char *certs;    /* a directory; NULL: there are none */
	struct config config; /* file, --set and environment are in it */
	enum log_level log_level;
	/* Of a broker that has a supervisor (supervisor.h): what is left to the next one, borrowed,
	 * and the socket for its mount, -1: it is there. NULL: the mount ends with it. */
	struct relay *relay;
	int supervisor;
	/* The listening socket of the previous process, if has_listener is set. */
	bool has_listener;
	int listener;
};

struct thin_options {
	struct bridge_options bridge;
	const char *mount;
	bool allows_others;
	enum log_level log_level;
};

struct top_options {
	struct bridge_options bridge;
	const char *mount;    /* NULL: the one topicfs mount of this machine */
	uint32_t interval_ms; /* between two pictures */
	uint32_t cnt;	      /* pictures; 0: until it is stopped */
};

/* For restore, rescue and the verification of a store. Their settings are in broker.config. */
struct backup_options {
	const char *data;
	const char *snapshot; /* never NULL */
	const char *removed;  /* the argument of --remove, or NULL */
	bool lists, copies, takes_over, drops_damaged, keeps_damaged, ignores_bucket, is_confirmed;
};

struct work_options {
	const char *broker; /* a mount point, a data directory or a socket; NULL: use `bridge` */
	struct bridge_options bridge;
	const char *group, *topic;
	uint32_t job_cnt;
	bool is_once, renews;
	char **argv; /* the command; ends with NULL */
};

struct pipe_options {
	const char *broker; /* as for work */
	struct bridge_options bridge;
	const char *group, *from, *to;
	uint32_t batch_cnt, attempt_cnt, failure_max;
	bool is_once, is_json, has_dead_letters, allows_unread;
	char **argv;
};

struct sandbox_options {
	char **options; /* for the broker; elements that are NULL are skipped */
	unsigned option_cnt;
	bool has_no_mount, shows_log;
	char **argv; /* empty: a shell */
};

struct options {
	enum command command;
	int status; /* exit status where command is COMMAND_NONE */
	struct broker_options broker;
	struct thin_options thin;
	struct bridge_options bridge; /* of FILE and HEALTH */
	struct top_options top;
	const char *path;    /* of VERIFY, DUMP, RELOAD, PREPARE_STOP and HEALTH */
	uint32_t timeout_ms; /* of HEALTH; 0: the default */
	bool prints_ok;
	struct backup_options backup;
	struct work_options work;
	struct pipe_options pipe;
	struct sandbox_options sandbox;
	int argc; /* of BENCH, CERT, INIT and HTTP: what follows, argv[0] is the command */
	char **argv;
	/* The whole command line, with the options from the file in place of --dir, or NULL without
	 * --dir. It is never freed. */
	char **expanded;
	/* Storage for strings of the broker's options. */
	struct cluster_entry host_entry;
	char kafka_list[OPTION_LIST_MAX], advertise_list[OPTION_LIST_MAX];
};

/*
 * Parses a command line. Help and version go to out, refusals to err ("topicfs: …", then exit
 * status 2). refuse_env: the value of CONFIG_REFUSE_ENV, or NULL. Reads the file of --config.
 */
void options_parse(int argc, char **argv, const char *refuse_env, FILE *out, FILE *err,
		   struct options *ret);

#endif
