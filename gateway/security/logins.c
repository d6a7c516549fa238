#include "gateway/security/logins.h"

#include "gateway/security/backoff.h"
#include "gateway/security/directory.h"
#include "gateway/security/verifiers.h"

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <time.h>

/* A failure takes at least this long if its cost depends on the user's credentials. It is the
 * default of Kafka's connection.failed.authentication.delay.ms. */
#define FAILURE_MIN_MS 100
/* SCRAM derives keys from each token that a user has in the token file, up to this many. */
#define SCRAM_FILE_TOKENS_MAX 16U
/* The least time between two messages about limited addresses. */
#define REPORT_MS 10000

struct logins {
	const char *gateway_name;
	struct users *tokens;
	struct verifiers *verifiers;	   /* NULL without the cluster's users */
	uint8_t key[ACCESS_DECOY_KEY_LEN]; /* random */

	pthread_mutex_t lock; /* guards the rest, and the proofs of the logins in `active` */
	struct directory directory;
	struct list active;
	int64_t report_due_ms;
	struct backoff backoff;
};

static int64_t now_ms(void)
{
	struct timespec t;

	clock_gettime(CLOCK_MONOTONIC, &t);
	return (int64_t)t.tv_sec * 1000 + t.tv_nsec / 1000000;
}

/* ---- Active logins ---- */

static bool is_valid(const struct logins *all, const struct login_proof *p)
{
	const struct access_token *t;
	const struct access_user *u;

	if (p->file_token_id)
		return users_has_token(all->tokens, p->file_token_id);
	u = directory_find(&all->directory, CONTAINER_OF(p->user, struct directory_user, user));
	t = p->is_by_token ? access_token_find(&all->directory.table, p->token_hash) : NULL;
	return u && (!p->is_by_token || (t && t->user == u));
}

void logins_review(struct logins *all)
{
	pthread_mutex_lock(&all->lock);
	LIST_FOREACH(pos, &all->active) {
		struct login *l = LIST_ENTRY(pos, struct login, link);

		if (l->is_revoked || is_valid(all, &l->proof))
			continue;
		l->is_revoked = true;
		shutdown(l->fd, SHUT_RDWR);
	}
	pthread_mutex_unlock(&all->lock);
}

/* The proof may have been revoked since it was checked. The lock is held. */
static bool activate(struct logins *all, struct login *l, const struct login_proof *p)
{
	if (!p->user || (l->required && l->required != p->user) || !is_valid(all, p))
		return false;
	if (!l->proof.user)
		list_put(&all->active, &l->link);
	l->proof = *p;
	return true;
}

void logins_end(struct logins *all, struct login *l)
{
	if (!l->proof.user)
		return;
	pthread_mutex_lock(&all->lock);
	list_remove(&l->link);
	l->proof.user = NULL;
	pthread_mutex_unlock(&all->lock);
}

/* ---- The steps of every attempt ---- */

static bool is_limited(struct logins *all, const struct login *l)
{
	int delay_ms;

	pthread_mutex_lock(&all->lock);
	delay_ms = backoff_delay_ms(&all->backoff, l->address, now_ms());
	pthread_mutex_unlock(&all->lock);
	return delay_ms < 0;
}

static void refresh(struct logins *all)
{
	if (all->verifiers)
		verifiers_refresh(all->verifiers);
}

static enum login_result failure(const struct logins *all)
{
	return all->verifiers && !all->directory.is_loaded ? LOGIN_UNAVAILABLE : LOGIN_FAILED;
}

/* Turns a proof, whose user is NULL after a failure, into the result. A failure is not reported
 * before fail_at_ms. */
static enum login_result conclude(struct logins *all, struct login *l, const struct login_proof *p,
				  int64_t fail_at_ms)
{
	enum login_result result = LOGIN_LIMITED;
	int64_t now = now_ms(), due_ms;
	bool is_news = false;
	int delay_ms;

	pthread_mutex_lock(&all->lock);
	delay_ms = backoff_delay_ms(&all->backoff, l->address, now);
	if (delay_ms >= 0)
		result = activate(all, l, p) ? LOGIN_OK : failure(all);
	if (delay_ms >= 0 && result != LOGIN_OK)
		is_news = backoff_add(&all->backoff, l->address, now) && now >= all->report_due_ms;
	if (is_news)
		all->report_due_ms = now + REPORT_MS;
	pthread_mutex_unlock(&all->lock);
	if (is_news)
		fprintf(stderr, "topicfs %s: too many failed logins from %s; delaying its logins\n",
			all->gateway_name, l->address);
	due_ms = MAX(now + delay_ms, result == LOGIN_OK ? 0 : fail_at_ms);
	for (; now < due_ms; now = now_ms())
		poll(NULL, 0, (int)(due_ms - now));
	return result;
}

/* Copies the user's SCRAM credentials. One that is missing has 0 iterations. */
static struct directory_user *get_keys(struct logins *all, const char *name,
				       struct access_scram ret[SCRAM_MECHANISM_CNT])
{
	const struct access_user *u;
	struct directory_user *record;

	pthread_mutex_lock(&all->lock);
	u = access_user_find(&all->directory.table, name);
	record = directory_get(&all->directory, u);
	for (enum scram_mechanism m = 0; m < SCRAM_MECHANISM_CNT; m++)
		ret[m] = record && u->scram[m] ? *u->scram[m] : (struct access_scram){ 0 };
	pthread_mutex_unlock(&all->lock);
	return record;
}

/* ---- Tokens and passwords ---- */

static struct login_proof prove_token(struct logins *all, struct word name, struct word token)
{
	struct login_proof p = { 0 };
	const struct directory_user *record;
	const struct access_token *t;

	p.user = users_find(all->tokens, token.text, token.len, &p.file_token_id);
	if (p.user && (!name.text || word_is(name, p.user->name)))
		return p;
	p = (struct login_proof){ .is_by_token = true };
	if (!all->verifiers || !scram_hash(SCRAM_SHA_256, token.text, token.len, p.token_hash))
		return p;
	pthread_mutex_lock(&all->lock);
	t = access_token_find(&all->directory.table, p.token_hash);
	record = directory_get(&all->directory, t ? t->user : NULL);
	pthread_mutex_unlock(&all->lock);
	p.user = record && (!name.text || word_is(name, record->name)) ? &record->user : NULL;
	return p;
}

static bool get_digest(const struct logins *all, const struct access_scram *keys,
		       struct word password, uint8_t ret[DIRECTORY_DIGEST_LEN])
{
	uint8_t key[DIRECTORY_DIGEST_LEN];

	return scram_hmac(SCRAM_SHA_256, all->key, sizeof(all->key),
			  (struct word){ (const char *)keys->stored_key, sizeof(keys->stored_key) },
			  key) &&
	       scram_hmac(SCRAM_SHA_256, key, sizeof(key), password, ret);
}

static bool is_password(struct logins *all, struct directory_user *u, enum scram_mechanism m,
			const struct access_scram *keys, struct word password, bool may_derive)
{
	uint8_t digest[DIRECTORY_DIGEST_LEN];
	struct access_scram derived = *keys;
	bool is_match;

	if (!get_digest(all, keys, password, digest))
		return false;
	pthread_mutex_lock(&all->lock);
	is_match = scram_is_equal(u->accepted[m], digest, sizeof(digest));
	pthread_mutex_unlock(&all->lock);
	if (is_match || !may_derive)
		return is_match;
	if (!scram_derive(m, password, &derived) ||
	    !scram_is_equal(derived.stored_key, keys->stored_key, scram_key_len(m)))
		return false;
	pthread_mutex_lock(&all->lock);
	memcpy(u->accepted[m], digest, sizeof(digest));
	pthread_mutex_unlock(&all->lock);
	return true;
}

/* Kafka's tools can give each mechanism its own password. Either one is accepted. */
static struct login_proof prove_password(struct logins *all, struct word name, struct word password,
					 bool may_derive)
{
	struct access_scram keys[SCRAM_MECHANISM_CNT];
	char text[ACCESS_USER_NAME_MAX + 1] = "";
	struct directory_user *u;

	if (!access_user_name_fault(name))
		memcpy(text, name.text, name.len);
	u = get_keys(all, text, keys);
	for (enum scram_mechanism m = 0; m < SCRAM_MECHANISM_CNT; m++) {
		struct access_scram decoy = { .iterations = SCRAM_ITERATIONS_MIN,
					      .salt_len = SCRAM_SALT_LEN };

		if (keys[m].iterations && is_password(all, u, m, &keys[m], password, may_derive))
			return (struct login_proof){ .user = &u->user };
		if (!keys[m].iterations && may_derive && !scram_derive(m, password, &decoy))
			break;
	}
	return (struct login_proof){ 0 };
}

static struct login_proof prove_secret(struct logins *all, struct word name, struct word secret,
				       bool may_derive)
{
	struct login_proof p = prove_token(all, name, secret);

	return p.user || !name.text || !all->verifiers
		       ? p
		       : prove_password(all, name, secret, may_derive);
}

enum login_result logins_by_secret(struct logins *all, struct login *l, struct word name,
				   struct word secret)
{
	struct login_proof p;
	int64_t fail_at_ms = 0;

	if (is_limited(all, l))
		return LOGIN_LIMITED;
	p = prove_secret(all, name, secret, false);
	if (!p.user && all->verifiers) {
		refresh(all);
		fail_at_ms = name.text ? now_ms() + FAILURE_MIN_MS : 0;
		p = prove_secret(all, name, secret, true);
	}
	return conclude(all, l, &p, fail_at_ms);
}

/* ---- SCRAM ---- */

/* A name without a credential always gets the same salt, as a real user does. It also serves the
 * users of the token file. */
static bool set_offer(struct logins *all, struct scram *s)
{
	struct access_scram keys[SCRAM_MECHANISM_CNT];
	const uint8_t *key;
	bool is_set;

	get_keys(all, s->name, keys);
	s->offer = (struct access_scram){ .iterations = SCRAM_ITERATIONS_MIN,
					  .salt_len = SCRAM_SALT_LEN };
	pthread_mutex_lock(&all->lock);
	key = access_users_decoy_key(&all->directory.table);
	is_set = failure(all) != LOGIN_UNAVAILABLE &&
		 scram_hmac(s->mechanism, key ? key : all->key, sizeof(all->key), word_of(s->name),
			    s->offer.salt);
	pthread_mutex_unlock(&all->lock);
	if (keys[s->mechanism].iterations)
		s->offer = keys[s->mechanism];
	return is_set;
}

enum login_result logins_begin_scram(struct logins *all, struct login *l, struct scram *s,
				     struct word message, struct buf *out)
{
	uint8_t random[SCRAM_RANDOM_LEN];
	struct buf nonce = { 0 };

	if (is_limited(all, l))
		return LOGIN_LIMITED;
	if (!scram_take_first(s, message))
		return conclude(all, l, &(struct login_proof){ 0 }, 0);
	refresh(all);
	/* A decoy salt for a real user would make its correct password fail. */
	if (!set_offer(all, s) || getrandom(random, sizeof(random), 0) != sizeof(random))
		return LOGIN_UNAVAILABLE;
	scram_put_base64(&nonce, random, sizeof(random));
	if (buf_err(&nonce))
		out->err = nonce.err;
	scram_put_challenge(s, (struct word){ (char *)nonce.data, nonce.len }, out);
	buf_fini(&nonce);
	return LOGIN_OK;
}

static struct login_proof prove_scram(struct logins *all, const struct scram *s, struct buf *out)
{
	struct access_scram keys[SCRAM_MECHANISM_CNT], derived = s->offer;
	const struct directory_user *u = get_keys(all, s->name, keys);
	char token[USER_TOKEN_LEN_MAX + 1];
	struct login_proof p = { 0 };

	if (keys[s->mechanism].iterations && scram_verify(s, &keys[s->mechanism], out))
		return (struct login_proof){ .user = &u->user };
	for (unsigned i = 0; !p.user && i < SCRAM_FILE_TOKENS_MAX &&
			     users_get_token(all->tokens, s->name, i, token);
	     i++)
		if (scram_derive(s->mechanism, word_of(token), &derived) &&
		    scram_verify(s, &derived, out))
			p = prove_token(all, word_of(s->name), word_of(token));
	return p;
}

enum login_result logins_finish_scram(struct logins *all, struct login *l, struct scram *s,
				      struct word message, struct buf *out)
{
	int64_t fail_at_ms = now_ms() + FAILURE_MIN_MS;
	struct login_proof p = { 0 };
	size_t len = out->len;
	enum login_result result;

	if (is_limited(all, l))
		return LOGIN_LIMITED;
	if (scram_take_final(s, message))
		p = prove_scram(all, s, out);
	result = conclude(all, l, &p, fail_at_ms);
	if (result != LOGIN_OK)
		out->len = len;
	return result;
}

/* ---- Certificates ---- */

/* A certificate cannot be guessed, so failures are not limited. */
static enum login_result try_certificate(struct logins *all, struct login *l, const char *name)
{
	const struct directory_user *u;
	enum login_result result;

	pthread_mutex_lock(&all->lock);
	u = directory_get(&all->directory, access_user_find(&all->directory.table, name));
	result = u && activate(all, l, &(struct login_proof){ .user = &u->user }) ? LOGIN_OK
										  : failure(all);
	pthread_mutex_unlock(&all->lock);
	return result;
}

enum login_result logins_by_certificate(struct logins *all, struct login *l, const char *name)
{
	enum login_result result = try_certificate(all, l, name);

	if (result == LOGIN_OK)
		return result;
	refresh(all);
	return try_certificate(all, l, name);
}

/* ---- Startup and shutdown ---- */

struct logins *logins_new(const char *gateway_name, struct users *tokens)
{
	struct logins *all = calloc(1, sizeof(*all));

	if (!all || getrandom(all->key, sizeof(all->key), 0) != sizeof(all->key) ||
	    getrandom(&all->backoff.seed, sizeof(uint64_t), 0) != sizeof(uint64_t)) {
		free(all);
		return NULL;
	}
	all->gateway_name = gateway_name;
	all->tokens = tokens;
	pthread_mutex_init(&all->lock, NULL);
	list_init(&all->active);
	return all;
}

static void on_table(void *ctx, struct access table)
{
	struct logins *all = ctx;

	pthread_mutex_lock(&all->lock);
	directory_set(&all->directory, table);
	pthread_mutex_unlock(&all->lock);
	logins_review(all);
}

bool logins_follow(struct logins *all, const struct mount *m)
{
	all->directory.uses_socket = m->is_socket;
	all->verifiers = verifiers_start(all->gateway_name, m, on_table, all);
	return all->verifiers;
}

void logins_free(struct logins *all)
{
	if (!all)
		return;
	verifiers_stop(all->verifiers);
	directory_fini(&all->directory);
	pthread_mutex_destroy(&all->lock);
	free(all);
}
