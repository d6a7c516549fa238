/* The value of --cluster: "ID@HOST:PORT,...". Functions fail with -EINVAL and an error message. */
#ifndef TOPICFS_DAEMON_CONFIG_CLUSTER_LIST_H
#define TOPICFS_DAEMON_CONFIG_CLUSTER_LIST_H

#include "lib/base/assert.h"
#include "lib/base/sentence.h"

#include <stdint.h>

struct cluster_entry {
	uint32_t node;
	char address[256];
};

/* Parses the entry at *at, and advances *at to the next one. */
MUST_CHECK int cluster_list_next(const char **at, struct cluster_entry *ret,
				 char ret_sentence[SENTENCE_MAX]);
/* Checks that a list, unless it is empty, names each broker once, and this one at its address. */
MUST_CHECK int cluster_list_check(const char *list, uint32_t node, const char *listen,
				  char ret_sentence[SENTENCE_MAX]);
/* Finds the only entry whose host equals this one up to the first dot, ignoring case. */
MUST_CHECK int cluster_list_find_host(const char *list, const char *host, struct cluster_entry *ret,
				      char ret_sentence[SENTENCE_MAX]);

#endif
