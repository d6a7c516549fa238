/*
 * Compiles the schemas of the metadata together with their references, and caches the results.
 *
 * A schema *reaches* its references, their references, and so on. Each name is compiled once, so a
 * diamond costs no more than a chain. If one name is given to several versions, the reference that
 * is nearest to the schema wins.
 */
#ifndef TOPICFS_DAEMON_SCHEMA_CACHE_H
#define TOPICFS_DAEMON_SCHEMA_CACHE_H

#include "lib/base/word.h"
#include "lib/schema/schema.h"
#include "raft/metadata/metadata.h"

struct reached {
	struct metadata_reference ref;
	uint64_t name_hash;
	const struct metadata_schema *schema; /* borrowed until the metadata changes */
	bool is_listed;			      /* used only during reach_compile() */
};

struct reach {
	struct reached v[SCHEMA_REACH_MAX];
	uint32_t cnt;
	size_t bytes; /* of the texts */
};

/* Follows a list of references. The caller frees *ret. Fails with -EBADMSG and an error message if
 * a limit is exceeded, or with -ENOMEM. */
MUST_CHECK int reach_new(const struct metadata *md, const uint8_t *references, size_t len,
			 struct reach **ret, char ret_message[SENTENCE_MAX]);
/* Compiles a text whose references have this reach. Fails like schema_new(). */
MUST_CHECK int reach_compile(struct reach *reach, struct word text, enum schema_format format,
			     struct schema **ret, char ret_message[SENTENCE_MAX]);

/* Starts zeroed. */
struct schema_cache {
	struct cached_schema *v; /* owned; sorted by id and key */
	uint32_t cnt, cap;
	uint64_t held; /* the source bytes of the compiled schemas that it holds */
	uint64_t work; /* rises with each compilation, by about the bytes that it has read */
};

void schema_cache_fini(struct schema_cache *c);
/* Gets the compiled schema, which is borrowed until the next call on the cache. Fails with -EBADMSG
 * and an error message, or with -ENOMEM. */
MUST_CHECK int schema_cache_get(struct schema_cache *c, const struct metadata *md,
				const struct metadata_schema *m, struct schema **ret,
				char ret_message[SENTENCE_MAX]);
/*
 * Returns 1 if schema_canonical() of m yields the bytes of `form`, whose hash_xxh3() is form_hash,
 * and otherwise 0. The hash of each schema is cached. Fails with -EAGAIN if it is not known yet and
 * c->work has reached work_end, or with -ENOMEM.
 */
MUST_CHECK int schema_cache_has_form(struct schema_cache *c, const struct metadata *md,
				     const struct metadata_schema *m, const struct buf *form,
				     uint64_t form_hash, uint64_t work_end);

#endif
