/* The files of a link that hold passwords and tokens. */
#ifndef TOPICFS_MIRROR_SERVER_SECRET_H
#define TOPICFS_MIRROR_SERVER_SECRET_H

#include "lib/base/buf.h"
#include "lib/base/sentence.h"
#include "shared/mirror/link_settings.h"

/* Fits any text setting other than a list, with its NUL. */
#define SETTING_TEXT_LEN 1025

/* Copies a setting as a C string, and returns that. */
const char *secret_setting(const struct link_settings *s, enum link_setting i,
			   char ret[SETTING_TEXT_LEN]);
/* Checks that a setting names a regular file that can be read. Fails with -EINVAL and a phrase. */
MUST_CHECK int secret_check_file(const struct link_settings *s, enum link_setting i,
				 char ret_why[SENTENCE_MAX]);
/* Reads the one line of that file into an empty buffer, without a byte-order mark and blank lines.
 * A NUL follows the contents. Fails with -EINVAL and a phrase, which never quotes the file. */
MUST_CHECK int secret_read(const struct link_settings *s, enum link_setting i, struct buf *ret,
			   char ret_why[SENTENCE_MAX]);

#endif
