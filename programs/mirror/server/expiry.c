/* Follows the certificate files of the link, so that the broker can report their expiry. The broker
 * does not read them itself, because a path can lead to a slow file system or to its own mount. */
#include "programs/mirror/server/server.h"

#include "lib/base/hash.h"
#include "lib/net/cert_file.h"
#include "programs/mirror/server/secret.h"

#include <sys/stat.h>

static const enum link_setting files[] = { LINK_SSL_CERTIFICATE, LINK_SSL_CA, LINK_REGISTRY_CA };

/* Changes if a file does. */
static uint64_t hash_files(const struct link_settings *s)
{
	char path[SETTING_TEXT_LEN];
	uint64_t hash = 0;
	struct stat st;

	for (unsigned i = 0; i < ARRAY_CNT(files); i++) {
		if (!s->text[files[i]].len || stat(secret_setting(s, files[i], path), &st))
			continue;
		hash = hash_xxh3_seed(&st.st_ctim, sizeof(st.st_ctim),
				      hash + st.st_ino + (uint64_t)st.st_size);
	}
	return hash;
}

void expiry_step(struct server *v)
{
	const struct link_settings *s = source_settings(v->source);
	char path[SETTING_TEXT_LEN];
	struct cert_list list;
	struct buf data = { 0 };
	uint64_t hash;

	if (v->now_ms < v->expiry_due_ms || !s)
		return;
	v->expiry_due_ms = v->now_ms + MIRROR_PULSE_MS;
	hash = hash_files(s);
	if (hash == v->expiry_hash)
		return;
	v->expiry_hash = hash;
	list.cnt = 0;
	for (unsigned i = 0; i < ARRAY_CNT(files); i++)
		cert_file_list(secret_setting(s, files[i], path), files[i] != LINK_SSL_CERTIFICATE,
			       &list);
	cert_list_encode(&list, &data);
	if (!buf_err(&data))
		source_on_certificates(v->source, word_of_buf(&data));
	buf_fini(&data);
}
