/* The requests to the source's schema registry, and the decoding of its responses. */
#ifndef TOPICFS_DAEMON_MIRROR_REGISTRY_H
#define TOPICFS_DAEMON_MIRROR_REGISTRY_H

#include "lib/record/json_tree.h"
#include "raft/metadata/metadata_cmd.h"
#include "shared/backend/backend_schemas.h"
#include "shared/mirror/mirror_message.h"

/* A version of a subject. It starts zeroed, can be reused, and borrows the response. */
struct registry_version {
	struct be_schema_text sent; /* without the subject and the caller */
	bool has_encryption;	    /* one of its rules needs keys from the registry */
	struct json_tree tree;
	struct be_reference references[SCHEMA_DIRECT_MAX];
	char subjects[SCHEMA_DIRECT_MAX][TOPIC_NAME_MAX + 1];
};

struct run;

/* Requests that are repeated until a busy registry has served all of them. It starts zeroed. */
struct registry_batch {
	struct buf requests;  /* the rows that have not been served */
	struct buf responses; /* to the others */
	int64_t progress_ms;  /* monotonic; when the batch began, or a request was last served */
	unsigned busy_cnt;
	bool is_sent;
	bool was_delayed; /* this batch or an earlier one */
};

/* Starts the batch, whose requests the caller has appended. */
void registry_batch_begin(const struct run *r, struct registry_batch *b);
/*
 * Returns -EINPROGRESS until run_rows() has the responses, and then 0. It may change run.phase.
 * A job fails with -ETIMEDOUT if the registry would serve no request for promote.timeout.ms. A task
 * reports that, and keeps waiting.
 */
MUST_CHECK int registry_batch_step(struct run *r, struct registry_batch *b);
void registry_batch_fini(struct registry_batch *b);

/* Appends a row of QUERY_REGISTRY: the prefix, the subject as a path segment, and the rest. */
void registry_put_path(struct buf *rows, const char *prefix, const char *subject, const char *rest);
/* Converts a name in the registry to that in the mount. Returns false if there is none. */
MUST_CHECK bool registry_subject_of(struct word name, char ret[TOPIC_NAME_MAX + 1]);
/* These fail with -EPROTO and a message, or with -ENOMEM. */
/* Parses a response whose root must have this type. */
MUST_CHECK int registry_parse(const struct mirror_row *row, enum json_type type,
			      struct json_tree *ret, char ret_message[SENTENCE_MAX]);
/* Appends a list of versions as ascending u32 values. A missing subject has none. */
MUST_CHECK int registry_get_versions(const struct mirror_row *row, struct buf *out,
				     char ret_message[SENTENCE_MAX]);
MUST_CHECK int registry_get_version(const struct mirror_row *row, struct registry_version *ret,
				    char ret_message[SENTENCE_MAX]);
/* Takes the next field that an import drops. *at starts at 0. Returns false at the end. */
bool registry_next_dropped(const struct registry_version *v, uint32_t *at, struct word *ret);

/* The settings of a subject, or the global ones. */
struct registry_config {
	uint8_t compatibility;	    /* may be METADATA_COMPATIBILITY_UNSET */
	char dropped[SENTENCE_MAX]; /* the names of the other settings, or why none is known */
};

/* Fails only with -ENOMEM. */
MUST_CHECK int registry_get_config(const struct mirror_row *row, struct registry_config *ret);

#endif
