#include "programs/mirror/server/secret.h"

#include "lib/base/word_parse.h"
#include "lib/io/transfer.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#define SECRET_MAX (64U * 1024U)

const char *secret_setting(const struct link_settings *s, enum link_setting i,
			   char ret[SETTING_TEXT_LEN])
{
	snprintf(ret, SETTING_TEXT_LEN, "%.*s", (int)s->text[i].len, s->text[i].text);
	return ret;
}

static int refuse(const struct link_settings *s, enum link_setting i, const char *why,
		  char ret_why[SENTENCE_MAX])
{
	return sentence_refuse(ret_why, "cannot use %.*s (%s); check %s",
			       (int)MIN(s->text[i].len, (size_t)120), s->text[i].text, why,
			       link_setting_table[i].name);
}

/* Returns a descriptor or -EINVAL. A pipe or a device could block the event loop. */
static int open_regular(const struct link_settings *s, enum link_setting i,
			char ret_why[SENTENCE_MAX])
{
	char path[SETTING_TEXT_LEN];
	struct stat st;
	int fd;

	if (!stat(secret_setting(s, i, path), &st) && !S_ISREG(st.st_mode))
		return refuse(s, i, "it is not a regular file", ret_why);
	fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);
	return fd < 0 ? refuse(s, i, strerror(errno), ret_why) : fd;
}

int secret_check_file(const struct link_settings *s, enum link_setting i,
		      char ret_why[SENTENCE_MAX])
{
	int fd = open_regular(s, i, ret_why);

	if (fd >= 0)
		close(fd);
	return MIN(fd, 0);
}

/* Returns why the contents are not a valid secret, or NULL. */
static const char *trim(struct buf *b)
{
	struct word line = word_trim(word_skip_bom(word_of_buf(b)), "\r\n");

	memmove(b->data, line.text, line.len);
	b->len = line.len;
	b->data[b->len] = 0;
	if (strcspn((char *)b->data, "\r\n\001") < b->len)
		return "it must be one line of text";
	return b->len ? NULL : "it is empty";
}

int secret_read(const struct link_settings *s, enum link_setting i, struct buf *ret,
		char ret_why[SENTENCE_MAX])
{
	int fd = open_regular(s, i, ret_why), err;
	const char *why;

	if (fd < 0)
		return fd;
	/* A buffer that grows would leave copies of the secret behind. */
	err = buf_reserve(ret, (size_t)2 * SECRET_MAX)
		      ?: transfer_read_all(fd, SECRET_MAX, TRANSFER_NO_DEADLINE, ret);
	close(fd);
	why = err == -EFBIG ? "it is larger than 64 KiB" : err ? strerror(-err) : trim(ret);
	return why ? refuse(s, i, why, ret_why) : 0;
}
