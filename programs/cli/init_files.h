/* The directories that `topicfs init` writes into the current directory. */
#ifndef TOPICFS_CLI_INIT_FILES_H
#define TOPICFS_CLI_INIT_FILES_H

#include "lib/base/buf.h"
#include "lib/base/limits.h"
#include "lib/base/sentence.h"
#include "lib/net/address.h"

#define INIT_ADMIN "admin"
/* One ID@HOST:PORT per line, for every broker that has been given a directory. */
#define INIT_LIST INIT_ADMIN "/brokers"

/* The ports of the first broker on a host. Each further broker there gets the next ones. */
#define INIT_BROKER_PORT 9311U
#define INIT_HTTP_PORT 8443U
#define INIT_KAFKA_PORT 9092U
/* Beyond this, the ports for Kafka would reach those of the brokers. */
#define INIT_BROKERS_PER_HOST (INIT_BROKER_PORT - INIT_KAFKA_PORT)

struct init_broker {
	uint32_t node;
	unsigned port, place;		 /* `place` is added to the gateways' ports */
	char host[ADDRESS_NAME_MAX + 1]; /* an IPv6 address has brackets */
	bool has_name, is_loopback;
	bool is_chosen; /* it gets a directory */
	/* init_hosts.c */
	bool is_resolved, is_here;
	struct address_list addresses;
};

/* --renew writes the brokers' directories into this one. */
#define INIT_RENEWED "renewed"

enum init_mode { INIT_NEW, INIT_ADD, INIT_REPLACE, INIT_RENEW };

struct init_plan {
	enum init_mode mode;
	struct init_broker brokers[BROKERS_MAX];
	unsigned cnt;
	unsigned old_cnt; /* the first brokers already exist; 0 for a new cluster */
};

/* Creates the directory of each chosen broker, and admin for a new cluster. Fails if any of them
 * exists. After a failure, none of the new directories remains. */
MUST_CHECK int init_write(const struct init_plan *plan, char ret_message[SENTENCE_MAX]);

#endif
