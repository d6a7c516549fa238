/*
 * Converts values between plain JSON and the packed form of Kafka's serializers, for the jsonl
 * format. backend.h has the calling conventions.
 */
#ifndef TOPICFS_FUSEFS_BACKEND_VALUES_H
#define TOPICFS_FUSEFS_BACKEND_VALUES_H

#include "lib/base/identity.h"
#include "shared/backend/backend.h"

/* Appends a packed key or value as plain JSON, and adds the work, in bytes of output, to cost.
 * Fails with -ENOENT if the user may read no schema with that id, -EBADMSG or -ENOMEM. */
int be_value_decode(struct host *host, const struct identity *who, const void *data, size_t len,
		    struct buf *out, uint64_t *cost);
/* A hash of the schemas that the user may read. While it is unchanged, be_value_decode() gives the
 * same results. Fails with -ENOMEM. */
int be_value_fingerprint(struct host *host, const struct identity *who, uint64_t *ret);
/* Appends plain JSON as a packed value of the newest version of the topic's schema. Returns -ENOENT
 * if the topic has no Avro or Protobuf schema. Fails with -EBADMSG and why. */
int be_value_encode(struct host *host, const struct be_topic *t, const void *json, size_t len,
		    struct buf *out, struct be_why *why);

#endif
