/*
 * The broker's configuration: names (Kafka's where Kafka has the thing), types, bounds, defaults.
 *
 * Values come from the defaults, then from the file of --config, then from --set; later ones win.
 * What the broker refuses to use (io.refuse) may also come from the environment. An unknown name or
 * a bad value is refused at the start, with a sentence that names the nearest known one.
 */
#ifndef TOPICFS_DAEMON_CONFIG_H
#define TOPICFS_DAEMON_CONFIG_H

#include "raft/metadata/broker_overrides.h"
#include "shared/bucket/settings.h"

/* Bits of config.io_refuse: what is treated as if the kernel refused it. */
enum config_refuse {
	REFUSE_IO_URING = 1,
	REFUSE_O_DIRECT = 2,
	REFUSE_SPLICE = 4,
	REFUSE_SUPERVISOR = 8, /* the mount ends with the broker */
};

/* The environment variable that adds to io.refuse. */
#define CONFIG_REFUSE_ENV "TOPICFS_REFUSE"
/* Names a descriptor that keeps what the file of --config said when a process read it first: those
 * that take over its mount behind a crash go by that, whatever has been written there since. */
#define CONFIG_KEPT_ENV "TOPICFS_CONFIG_KEPT"

#define CONFIG_FIELD(member, ...) int64_t member;
#define CONFIG_ONE(...) 1,
enum {
	CONFIG_SETTING_CNT = sizeof((char[]){ TOPIC_SETTINGS(SETTING_SKIP, SETTING_SKIP, CONFIG_ONE)
						      BROKER_SETTINGS(CONFIG_ONE) })
};

struct config {
	/* The defaults of topic settings; see config_topic_defaults(). */
	TOPIC_SETTINGS(SETTING_SKIP, SETTING_SKIP, SETTING_NUM_FIELD)
	BROKER_SETTINGS(CONFIG_FIELD)
	struct bucket_settings bucket; /* see config_bucket() */
	unsigned io_refuse;	       /* of enum config_refuse */
	/* Whether setting i of the table was given by hand. Which of log.retention.ms, .minutes and
	 * .hours counts depends on it. */
	bool set[CONFIG_SETTING_CNT];
};

/* All defaults. Nothing is owned. */
void config_init(struct config *c);
/*
 * Sets one value from "NAME=VALUE" (as --set takes it; blanks around both are cut off; an empty
 * VALUE returns to the default). 0 or -EINVAL with a sentence.
 */
MUST_CHECK int config_set(struct config *c, const char *line, size_t len,
			  char ret_sentence[SENTENCE_MAX]);
/* Sets what the text of a --config file says: "NAME=VALUE" lines, blank lines, '#' comments. 0 or
 * -EINVAL with a sentence; some values may have been set then. */
MUST_CHECK int config_parse(struct config *c, const char *text, size_t len,
			    char ret_sentence[SENTENCE_MAX]);
/* Reads the file at path, or what CONFIG_KEPT_ENV has of it, and parses it. Errors of open and read
 * too, with a sentence. */
MUST_CHECK int config_read(struct config *c, const char *path, char ret_sentence[SENTENCE_MAX]);
/* Appends the contents of a file. Fails with -EFBIG above CONFIG_FILE_MAX. */
MUST_CHECK int config_read_file(const char *path, struct buf *b);
/* Adds "io_uring,o_direct,splice,supervisor" (any of them; "" none) to io_refuse. -EINVAL with a
 * sentence. */
MUST_CHECK int config_refuse(struct config *c, const char *list, size_t len,
			     char ret_sentence[SENTENCE_MAX]);
/* Applies the cluster's default, unless compression.type is set. */
void config_default_compression(struct config *c, enum topic_compression type);
void config_default_storage(struct config *c, enum topic_storage format);
/* The mask of the dynamic settings (raft/metadata/broker_overrides.h) that are set in c. */
uint64_t config_given(const struct config *c);
/* Applies dynamic settings on top of the others. o may be NULL. */
void config_override(struct config *c, const struct broker_overrides *o);
/* Gets the values of the shared settings. Returns the mask of those that were set explicitly. */
uint64_t config_shared(const struct config *c, struct broker_overrides *ret);
/* What topics get where nothing is set: as Kafka derives it (milliseconds before minutes before
 * hours; -1 for retention means without end). Nothing is owned. */
void config_topic_defaults(const struct config *c, struct topic_config *ret);
/* Returns the settings for bucket_open(). The URL is empty if there is no object store. */
void config_bucket(const struct config *c, struct bucket_settings *ret);
/* default.replication.factor, or 0 if the number of brokers decides. */
uint32_t config_factor(const struct config *c);

struct config_value {
	const struct setting *setting;
	int64_t num; /* meaningless unless one of the next two is true */
	bool is_set, has_default;
};

/* Get a setting by its position in the table, or by name. They return false if there is none. */
MUST_CHECK bool config_at(const struct config *c, int idx, struct config_value *ret);
MUST_CHECK bool config_find(const struct config *c, const char *name, struct config_value *ret);
/* Appends a list of all names: default, bounds and meaning. */
void config_help(struct buf *out);

#endif
