/*
 * The schema registry API, compatible with existing registry clients. Subjects are the directories
 * in schemas/, and IDs are listed in cluster/schemas.
 *
 * In addition to the usual fields, errors have the codes that those clients expect.
 */
#ifndef TOPICFS_HTTP_REGISTRY_H
#define TOPICFS_HTTP_REGISTRY_H

#include "programs/http/request.h"
#include "shared/client/text.h"

enum registry_code {
	REGISTRY_NO_SUBJECT = 40401,
	REGISTRY_NO_VERSION = 40402,
	REGISTRY_NO_SCHEMA = 40403,
	REGISTRY_NO_MODE = 40409,
	REGISTRY_INCOMPATIBLE = 409,
	REGISTRY_BAD_SCHEMA = 42201,
	REGISTRY_BAD_VERSION = 42202,
	REGISTRY_BAD_LEVEL = 42203,
	REGISTRY_BAD_MODE = 42204,
	REGISTRY_NOT_PERMITTED = 42205,
	REGISTRY_REFERENCED = 42206,
	REGISTRY_BAD_SUBJECT = 42208,
};

/* A slash in a subject's name, as the mount spells it. Protobuf serializers name subjects after
 * import paths. */
#define REGISTRY_SLASH "%2F"

/* A format's name in the mount, and its schemaType. The table ends with NULL. */
extern const struct registry_format {
	const char *name, *type;
} registry_formats[];

/* A line of cluster/schemas, or of schemas/@deleted. */
struct registered {
	uint64_t id, version;
	uint64_t serial;	     /* of a soft-deleted version; otherwise 0 */
	struct word subject, format; /* borrowed, like the next two */
	struct word references;	     /* SUBJECT/N,SUBJECT/N */
	struct word line;
	bool has_contract;
};

/* Whether the query has name=true. */
bool registry_is_set(const struct request *q, const char *name);
/* Appends the lines of the live versions. */
bool registry_read_live(struct request *q, struct buf *list);
/* Appends those of the subject in the path, and possibly others. */
bool registry_read_subject(struct request *q, struct buf *list);
/* Appends the lines of the soft-deleted versions, oldest deletion first. */
bool registry_read_deleted(struct request *q, struct buf *list);
/* Parses the line at *pos and advances *pos. Returns false at the end. */
bool registry_next(const struct buf *list, size_t *pos, struct registered *ret);
/* Whether the version belongs to this subject. */
bool registry_is_of(const struct registered *s, const char *subject);
/* Whether `from` references this version, or any version of the subject if it is 0. */
bool registry_refers_to(const struct registered *from, const char *subject, uint64_t version);
/* Finds a live version, a number or "latest", of the subject in the path. Reads the versions into
 * list, from which *ret borrows. */
bool registry_find(struct request *q, const char *version, struct buf *list,
		   struct registered *ret);
/* Like registry_find(), but includes soft-deleted versions. If the mount has reused a number, finds
 * the live version, or otherwise the one that was deleted last. */
bool registry_find_any(struct request *q, const char *version, struct buf *list,
		       struct registered *ret);
/* Appends {"subject":…,"id":…,"version":…}, with the fields of the schema. */
bool registry_put(struct request *q, const struct registered *s, struct buf *out);
/* Appends a comma, except at the start of the array. */
void registry_comma(struct buf *out);
/* Sets the error's registry code. If code is 0, derives it from the HTTP status. Returns false. */
bool registry_refuse(struct request *q, enum registry_code code);
/* Also replaces the HTTP status. */
bool registry_refuse_as(struct request *q, unsigned status, enum registry_code code);

/* Creates the path's subject if necessary, for its first version or its config. */
bool registry_create_subject(struct request *q, bool *ret_is_new);
/* Undoes that after a later step has failed. */
void registry_undo_create_subject(struct request *q, bool is_new);
/* Whether the subject's mode explains an EPERM from the broker. Leaves q->refusal unchanged. */
bool registry_is_restricted(struct request *q, bool allows_import);

#endif
