/* A schema in a request body, and the broker's verdicts on it through schemas/@query. */
#ifndef TOPICFS_HTTP_REGISTRY_SENT_H
#define TOPICFS_HTTP_REGISTRY_SENT_H

#include "programs/http/registry/registry.h"

/* {"schema":"…","schemaType":"JSON","references":[…]}. Starts zeroed. */
struct sent {
	struct buf text;    /* owned; the header and the schema, as the mount takes them */
	const char *format; /* as the mount names it */
	/* Requested by an import from another registry; 0: not requested; UINT64_MAX: invalid. */
	uint64_t id, version;
};

/* The options of a lookup in schemas/@query. 0 accepts any id or version. */
struct lookup {
	uint64_t id, version;
	bool with_deleted, is_exact;
};

/* Parses the body. Other fields are ignored. */
bool sent_take(struct request *q, struct sent *ret);
/* Finds the version of the path's subject that equals the schema. ret->id is 0 if there is none.
 * *ret borrows from `line`. */
bool sent_look_up(struct request *q, const struct sent *sent, struct lookup how, struct buf *line,
		  struct registered *ret);
/* Checks the schema against a version or, for 0, as a registration would. Fails with EPERM if it is
 * not compatible. */
bool sent_check(struct request *q, const struct sent *sent, uint64_t version);

#endif
