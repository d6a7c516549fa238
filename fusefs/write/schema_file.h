/*
 * Schemas on the mount:
 *
 *   schemas/S/        a subject: mkdir, rmdir
 *   schemas/S/N       a version. `cp` writes it once; rm removes it
 *   schemas/S/N.avro  the same where the text does not tell of which kind it is; N.json. Not listed
 *   schemas/S/N.check what is written there may follow version N, or is refused; nothing changes
 *   schemas/S/N@ID    registers version N with this id; also N@ID.avro and N@ID.json
 *   schemas/S/N.purge version N; rm deletes it permanently, while rm of N soft-deletes it
 *   schemas/@deleted  lists the soft-deleted versions, each with a serial. Not listed
 *   schemas/@SERIAL   a soft-deleted version; rm deletes it permanently. Not listed
 *   schemas/S/config  compatibility=…; there while that is set, so that a subject can be copied
 *
 * A version is registered by the write that makes its text whole, which so has the errno.
 */
#ifndef TOPICFS_FUSEFS_SCHEMA_FILE_H
#define TOPICFS_FUSEFS_SCHEMA_FILE_H

#include "fusefs/fs.h"

MUST_CHECK int schema_file_look_up(struct fs *fs, const struct where *dir, const char *name,
				   uint64_t *ret_id);
void schema_file_list(fuse_req_t req, struct listing *l, const struct where *w);
/* Whether it is a soft-deleted version or the list of them. Neither can be written. */
bool schema_file_is_deleted(const struct where *w);
/* Owner, mode and times. False: it is nothing of schemas/. */
bool schema_file_owner(struct fs *fs, const struct where *w, struct stat *st);
/* A name for a version that is about to be written. An errno: the request is answered. */
MUST_CHECK int schema_file_make(fuse_req_t req, const struct where *dir, const char *name,
				uint64_t *ret_id);
void schema_file_unlink(fuse_req_t req, fuse_ino_t parent, const struct where *dir,
			const char *name);
MUST_CHECK int schema_file_fill(struct fs *fs, const struct where *w, struct buf *out);

#endif
