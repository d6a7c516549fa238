/*
 * The schema registry's files:
 *
 *   schemas/S/         a subject; supports mkdir and rmdir
 *   schemas/S/N        a version. `cp` writes it once; rm removes it
 *   schemas/S/N.avro   version N with an explicit format; also N.json and N.proto. Not listed
 *   schemas/S/N.check  a write fails unless it is compatible with version N; stores nothing
 *   schemas/S/N@ID     registers version N with this id; also N@ID.avro and N@ID.json
 *   schemas/S/N.references  its references, as the header of schema_text.h. Not listed
 *   schemas/S/N.contract    its metadata and rules, likewise
 *   schemas/S/N.descriptor  a Protobuf version as a FileDescriptorProto in base64. Not listed
 *   schemas/S/N.purge  version N; rm deletes it permanently, while rm of N soft-deletes it
 *   schemas/@deleted   lists the soft-deleted versions, each with a serial. Not listed
 *   schemas/@of=S      the lines of cluster/schemas with this subject. Not listed
 *   schemas/@id=ID     those with this id. Not listed
 *   schemas/@SERIAL    a soft-deleted version; rm deletes it permanently. Not listed
 *                      It has .references, .contract and .descriptor too
 *   schemas/@config    the global settings. Not listed
 *   schemas/@query     write a request line and a schema, then read the result. Not listed
 *   schemas/S/config   the settings; exists only while set, so that a subject can be copied
 *
 * The write that completes a schema's text registers the version, and returns any error. A
 * Protobuf text has no recognizable end, so close() does that.
 */
#ifndef TOPICFS_FUSEFS_SCHEMA_FILE_H
#define TOPICFS_FUSEFS_SCHEMA_FILE_H

#include "fusefs/fs.h"

MUST_CHECK int schema_file_look_up(struct fs *fs, const struct where *dir, const char *name,
				   uint64_t *ret_id);
void schema_file_list(struct fs_req *req, struct listing *l, const struct where *w);
/* Whether a file in schemas/ has lines like those of cluster/schemas. */
bool schema_file_is_list(const char *name);
/* Whether it is such a list or a soft-deleted version. */
bool schema_file_is_read_only(const struct where *w);
/* Sets the owner, mode and time. Returns false if w has no subject to take them from. */
bool schema_file_owner(struct fs *fs, const struct where *w, struct stat *st);
/* Creates the node for a version or config that is about to be written. On failure, it has already
 * replied to the request. */
MUST_CHECK int schema_file_make(struct fs_req *req, const struct where *dir, const char *name,
				uint64_t *ret_id);
void schema_file_unlink(struct fs_req *req, const struct where *dir, const char *name);
MUST_CHECK int schema_file_fill(struct fs *fs, const struct where *w, struct buf *out);
/* Gets the name of the subject that a node belongs to. Returns false if there is none. */
bool schema_file_subject(struct fs *fs, const struct where *w, char ret[NODE_NAME_MAX + 1]);
/* Whether the file has the start of a schema. Accepts any handle. */
bool schema_file_is_pending(const struct handle *h);

#endif
