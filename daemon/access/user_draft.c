#include "daemon/access/user_draft.h"

#include "lib/net/digest.h"

#include <errno.h>

/* The state machine applies the protection, because a user may get one of these uids after this
 * broker has looked. */
static void begin(const struct access_draft *d, struct buf *changes)
{
	struct user_change root = { .type = USER_PROTECT }, key = { .type = USER_DECOY_KEY };
	struct user_change broker = { .type = USER_PROTECT,
				      .uid = host_cluster_object(d->host).uid };

	if (d->uid || d->is_anonymous)
		user_change_encode(&root, changes);
	if (broker.uid && (d->is_anonymous || (d->uid && d->uid != broker.uid)))
		user_change_encode(&broker, changes);
	if (access_users_decoy_key(host_access(d->host)))
		return;
	if (!digest_random(sizeof(key.hash), key.hash))
		changes->err = -ENOMEM;
	user_change_encode(&key, changes);
}

void user_draft_add(struct access_draft *d, const struct user_change *c)
{
	struct buf *changes = &d->changes[ACCESS_USERS];
	struct user_change full = *c;
	int r = c->type == USER_PUT && !c->ignores_account
			? accounts_find(&d->accounts, c->name, &full.account_uid, &full.account_gid)
			: -ENOENT;

	if (!d->protects_users)
		begin(d, changes);
	d->protects_users = true;
	if (!r)
		full.fields |= USER_HAS_ACCOUNT;
	else if (r != -ENOENT)
		changes->err = r;
	user_change_encode(&full, changes);
}

bool user_scram_set_keys(enum scram_mechanism m, struct word salted_password,
			 struct access_scram *s)
{
	uint8_t client_key[SCRAM_KEY_MAX];
	size_t len = scram_key_len(m);

	return digest_hmac(len, salted_password, word_of("Client Key"), client_key) &&
	       digest_hash(len, (struct word){ (char *)client_key, len }, s->stored_key) &&
	       digest_hmac(len, salted_password, word_of("Server Key"), s->server_key);
}
