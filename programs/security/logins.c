#include "programs/security/logins.h"

#include "lib/base/clock.h"
#include "lib/base/hash.h"
#include "lib/record/base64.h"
#include "programs/security/backoff.h"
#include "programs/security/directory.h"
#include "programs/security/provider.h"
#include "programs/security/verifiers.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <unistd.h>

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
	struct verifiers *verifiers; /* NULL without the cluster's users */
	const struct mount *mount;
	struct provider *provider;	   /* NULL without OIDC */
	uint8_t key[ACCESS_DECOY_KEY_LEN]; /* random */

	pthread_mutex_t lock; /* guards the rest, and the proofs of the logins in `active` */
	struct directory directory;
	struct list active;
	int64_t report_due_ms;
	struct backoff backoff, overflow;
};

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

int64_t logins_lifetime_ms(const struct login *l)
{
	return l->proof.expires_ms ? l->proof.expires_ms - clock_read_ms(CLOCK_MONOTONIC)
				   : INT64_MAX;
}

static void review(struct logins *all, bool only_expiry)
{
	pthread_mutex_lock(&all->lock);
	LIST_FOREACH_ENTRY(struct login, l, &all->active, link) {
		bool is_over = only_expiry ? l->ends_at_expiry && logins_lifetime_ms(l) <= 0
					   : !is_valid(all, &l->proof);

		if (l->is_revoked || !is_over)
			continue;
		l->is_revoked = true;
		shutdown(l->fd, SHUT_RDWR);
	}
	pthread_mutex_unlock(&all->lock);
}

void logins_review(struct logins *all)
{
	review(all, false);
}

void logins_expire(struct logins *all)
{
	review(all, true);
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

/* SCRAM does not show the password, so all its attempts for a name count as one credential. */
static void set_attempt(const struct logins *all, struct login *l, struct word name,
			struct word secret)
{
	uint64_t hash = hash_xxh3_seed(l->address, strlen(l->address), all->backoff.seed);

	*l->failed_user = '\0';
	hash = hash_xxh3_seed(name.len ? name.text : "", name.len, hash);
	hash = hash_xxh3_seed(secret.len ? secret.text : "", secret.len, hash);
	snprintf(l->attempt, sizeof(l->attempt), "#%llx", (unsigned long long)hash);
}

/* The lock is held. */
static int delay_of(const struct logins *all, const struct login *l, int64_t now)
{
	int of_address = backoff_delay_ms(&all->backoff, l->address, now);
	int of_attempt = backoff_delay_ms(&all->backoff, l->attempt, now);

	if (of_attempt < 0)
		of_attempt = backoff_overflow_delay_ms(&all->overflow, l->attempt, now);
	return of_address < 0 || of_attempt < 0 ? -1 : MAX(of_address, of_attempt);
}

/* The lock is held. Returns whether a limit has just begun to apply. */
static bool add_failure(struct logins *all, const struct login *l, int64_t now)
{
	bool is_news;

	if (backoff_delay_ms(&all->backoff, l->attempt, now) < 0) {
		backoff_add_overflow(&all->overflow, l->attempt, now);
		return false;
	}
	is_news = !backoff_knows(&all->backoff, l->attempt) &&
		  backoff_add(&all->backoff, l->address, now);
	return backoff_add(&all->backoff, l->attempt, now) || is_news;
}

static bool is_limited(struct logins *all, const struct login *l)
{
	int delay_ms;

	pthread_mutex_lock(&all->lock);
	delay_ms = delay_of(all, l, clock_read_ms(CLOCK_MONOTONIC));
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
	int64_t now = clock_read_ms(CLOCK_MONOTONIC), due_ms;
	bool is_news = false;
	int delay_ms;

	pthread_mutex_lock(&all->lock);
	delay_ms = delay_of(all, l, now);
	if (delay_ms >= 0)
		result = activate(all, l, p) ? LOGIN_OK : failure(all);
	if (delay_ms >= 0 && result != LOGIN_OK)
		is_news = add_failure(all, l, now) && now >= all->report_due_ms;
	if (is_news)
		all->report_due_ms = now + REPORT_MS;
	pthread_mutex_unlock(&all->lock);
	if (is_news)
		fprintf(stderr, "topicfs %s: too many failed logins from %s; delaying its logins\n",
			all->gateway_name, l->address);
	due_ms = MAX(now + delay_ms, result == LOGIN_OK ? 0 : fail_at_ms);
	for (; now < due_ms; now = clock_read_ms(CLOCK_MONOTONIC))
		poll(NULL, 0, (int)(due_ms - now));
	return result;
}

/* Copies the user's SCRAM credentials. One that is missing has 0 iterations. */
static struct directory_user *get_keys(struct logins *all, const char *name,
				       struct access_scram ret[DIRECTORY_KEY_CNT])
{
	const struct access_user *u;
	struct directory_user *record;

	pthread_mutex_lock(&all->lock);
	u = access_user_find(&all->directory.table, name);
	record = directory_get(&all->directory, u);
	for (enum scram_mechanism m = 0; m < SCRAM_MECHANISM_CNT; m++) {
		ret[m] = record && u->scram[m] ? *u->scram[m] : (struct access_scram){ 0 };
		ret[SCRAM_MECHANISM_CNT + m] =
			record && u->next[m] ? *u->next[m] : (struct access_scram){ 0 };
	}
	pthread_mutex_unlock(&all->lock);
	return record;
}

/* An unknown name is never shown, because it may be a password that was typed in its place. */
static enum login_result name_failed_user(struct logins *all, struct login *l, struct word name,
					  enum login_result result)
{
	char text[ACCESS_USER_NAME_MAX + 1], token[USER_TOKEN_LEN_MAX + 1];
	bool exists;

	if (result == LOGIN_OK || !name.len || name.len > ACCESS_USER_NAME_MAX)
		return result;
	snprintf(text, sizeof(text), "%.*s", (int)name.len, name.text);
	pthread_mutex_lock(&all->lock);
	exists = access_user_find(&all->directory.table, text);
	pthread_mutex_unlock(&all->lock);
	if (exists || users_get_token(all->tokens, text, 0, token))
		snprintf(l->failed_user, sizeof(l->failed_user), "as user %.64s ", text);
	return result;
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

static bool is_remembered(struct logins *all, const struct directory_user *u, unsigned idx,
			  const struct access_scram *keys, struct word password)
{
	uint8_t digest[DIRECTORY_DIGEST_LEN];
	bool is_match = keys->iterations && get_digest(all, keys, password, digest);

	pthread_mutex_lock(&all->lock);
	is_match = is_match && scram_is_equal(u->accepted[idx], digest, sizeof(digest));
	pthread_mutex_unlock(&all->lock);
	return is_match;
}

/* Both passwords have the same salt, so one derivation serves them. */
static bool is_password(struct logins *all, struct directory_user *u, enum scram_mechanism m,
			const struct access_scram keys[DIRECTORY_KEY_CNT], struct word password,
			bool may_derive)
{
	uint8_t digest[DIRECTORY_DIGEST_LEN];
	struct access_scram derived = keys[m];

	for (unsigned i = m; i < DIRECTORY_KEY_CNT; i += SCRAM_MECHANISM_CNT)
		if (is_remembered(all, u, i, &keys[i], password))
			return true;
	if (!may_derive || !scram_derive(m, password, &derived))
		return false;
	for (unsigned i = m; i < DIRECTORY_KEY_CNT; i += SCRAM_MECHANISM_CNT) {
		if (!keys[i].iterations ||
		    !scram_is_equal(derived.stored_key, keys[i].stored_key, scram_key_len(m)) ||
		    !get_digest(all, &keys[i], password, digest))
			continue;
		pthread_mutex_lock(&all->lock);
		memcpy(u->accepted[i], digest, sizeof(digest));
		pthread_mutex_unlock(&all->lock);
		return true;
	}
	return false;
}

/* Kafka's tools can give each mechanism its own password. Either one is accepted. */
static struct login_proof prove_password(struct logins *all, struct word name, struct word password,
					 bool may_derive)
{
	struct access_scram keys[DIRECTORY_KEY_CNT];
	char text[ACCESS_USER_NAME_MAX + 1] = "";
	struct directory_user *u;

	if (!access_user_name_fault(name))
		memcpy(text, name.text, name.len);
	u = get_keys(all, text, keys);
	for (enum scram_mechanism m = 0; m < SCRAM_MECHANISM_CNT; m++) {
		struct access_scram decoy = { .iterations = SCRAM_ITERATIONS_MIN,
					      .salt_len = SCRAM_SALT_LEN };

		if (keys[m].iterations && is_password(all, u, m, keys, password, may_derive))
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

	set_attempt(all, l, name, secret);
	if (is_limited(all, l))
		return name_failed_user(all, l, name, LOGIN_LIMITED);
	p = prove_secret(all, name, secret, false);
	if (!p.user && all->verifiers) {
		refresh(all);
		fail_at_ms = name.text ? clock_read_ms(CLOCK_MONOTONIC) + FAILURE_MIN_MS : 0;
		p = prove_secret(all, name, secret, true);
	}
	return name_failed_user(all, l, name, conclude(all, l, &p, fail_at_ms));
}

/* ---- SCRAM ---- */

/* A name without a credential always gets the same salt, as a real user does. It also serves the
 * users of the token file. */
static bool set_offer(struct logins *all, struct scram *s)
{
	struct access_scram keys[DIRECTORY_KEY_CNT];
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
	bool is_valid = scram_take_first(s, message);

	set_attempt(all, l, word_of(is_valid ? s->name : ""), word_of(""));
	if (is_limited(all, l))
		return name_failed_user(all, l, word_of(is_valid ? s->name : ""), LOGIN_LIMITED);
	if (!is_valid)
		return conclude(all, l, &(struct login_proof){ 0 }, 0);
	refresh(all);
	/* A decoy salt for a real user would make its correct password fail. */
	if (!set_offer(all, s) || getrandom(random, sizeof(random), 0) != sizeof(random))
		return LOGIN_UNAVAILABLE;
	base64_put(&nonce, random, sizeof(random));
	if (buf_err(&nonce))
		out->err = nonce.err;
	scram_put_challenge(s, word_of_buf(&nonce), out);
	buf_fini(&nonce);
	return LOGIN_OK;
}

static struct login_proof prove_scram(struct logins *all, const struct scram *s, struct buf *out)
{
	struct access_scram keys[DIRECTORY_KEY_CNT], derived = s->offer;
	const struct directory_user *u = get_keys(all, s->name, keys);
	char token[USER_TOKEN_LEN_MAX + 1];
	struct login_proof p = { 0 };

	for (unsigned i = s->mechanism; i < DIRECTORY_KEY_CNT; i += SCRAM_MECHANISM_CNT)
		if (keys[i].iterations && scram_verify(s, &keys[i], out))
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
	int64_t fail_at_ms = clock_read_ms(CLOCK_MONOTONIC) + FAILURE_MIN_MS;
	struct login_proof p = { 0 };
	size_t len = out->len;
	enum login_result result;

	if (is_limited(all, l))
		return LOGIN_LIMITED;
	if (scram_take_final(s, message))
		p = prove_scram(all, s, out);
	result = conclude(all, l, &p, fail_at_ms);
	if (result != LOGIN_OK) {
		out->len = len;
		return name_failed_user(all, l, word_of(s->name), result);
	}
	pthread_mutex_lock(&all->lock);
	backoff_open_overflow(&all->overflow, l->attempt, clock_read_ms(CLOCK_MONOTONIC));
	pthread_mutex_unlock(&all->lock);
	return LOGIN_OK;
}

/* ---- OIDC ---- */

bool logins_is_jwt(const struct logins *all, struct word token)
{
	return all->provider && jwt_is_one(token) &&
	       !users_find(all->tokens, token.text, token.len, &(uint64_t){ 0 });
}

static const struct user *find_user(struct logins *all, const struct jwt_identity *who)
{
	struct directory *d = &all->directory;
	const struct directory_user *u;

	pthread_mutex_lock(&all->lock);
	u = directory_add_groups(d, directory_get(d, access_user_find(&d->table, who->name)),
				 who->groups, who->group_cnt);
	pthread_mutex_unlock(&all->lock);
	return u ? &u->user : NULL;
}

/* The provider chooses the name, so the user must not get the uid of an account with that name. */
static int create_user(struct logins *all, const char *name, char ret_message[SENTENCE_MAX])
{
	struct refusal r = { 0 };
	struct buf line = { 0 };
	bool is_written;

	if (!strcmp(provider_policy(all->provider)->oidc[OIDC_CREATES_USERS], "false")) {
		sentence_refuse(ret_message, "user %.100s is not in cluster/users", name);
		return failure(all) == LOGIN_FAILED ? -EACCES : -EAGAIN;
	}
	buf_printf(&line, "%s uid=auto\n", name);
	user_enter(users_own(all->tokens));
	is_written = !buf_err(&line) && mount_write(all->mount, &line, &r, "cluster/users");
	buf_fini(&line);
	refresh(all);
	sentence_refuse(ret_message, "cannot create user %.100s: %s", name,
			is_written ? "the broker has not listed it yet" : r.detail);
	return is_written ? 0 : -EAGAIN;
}

/* Fails like provider_verify(). */
static int prove_jwt(struct logins *all, struct word name, struct word token,
		     struct login_proof *ret, char ret_message[SENTENCE_MAX])
{
	const struct user *u;
	struct jwt_identity who;
	int r = provider_verify(all->provider, token, &who, ret_message);

	if (r)
		return r;
	ret->expires_ms = clock_read_ms(CLOCK_MONOTONIC) + who.lifetime_ms;
	if (name.len && !word_is(name, who.name))
		return sentence_fail(ret_message, -EACCES,
				     "the authorization ID is not the token's user");
	if (!strcmp(who.name, "root"))
		return sentence_fail(ret_message, -EACCES, "no token can log in as root");
	if (!find_user(all, &who))
		refresh(all);
	r = find_user(all, &who) ? 0 : create_user(all, who.name, ret_message);
	u = r ? NULL : find_user(all, &who);
	if (!u)
		return r ?: -EAGAIN;
	if (!u->uid || u->uid == geteuid() || u->uid == verifiers_broker_uid(all->verifiers))
		return sentence_fail(ret_message, -EACCES,
				     "user %.100s has uid %u, which no token can log in as",
				     who.name, u->uid);
	ret->user = u;
	return 0;
}

enum login_result logins_by_jwt(struct logins *all, struct login *l, struct word name,
				struct word token, char ret_message[SENTENCE_MAX])
{
	struct login_proof p = { 0 };
	enum login_result result;
	int r = prove_jwt(all, name, token, &p, ret_message);

	/* The connection has the previous token's groups, so the client must open another one. */
	l->has_new_groups =
		!r && l->required && l->required != p.user && l->required->uid == p.user->uid;
	if (l->has_new_groups)
		return LOGIN_UNAVAILABLE;
	if (!r)
		sentence_refuse(ret_message, "the connection belongs to another user");
	pthread_mutex_lock(&all->lock);
	result = activate(all, l, &p) ? LOGIN_OK : LOGIN_FAILED;
	pthread_mutex_unlock(&all->lock);
	if (result == LOGIN_OK)
		return result;
	/* A misconfigured client can get a new token for each attempt, so all count as one. */
	set_attempt(all, l, word_of("\1JWT"), word_of(""));
	result = conclude(all, l, &(struct login_proof){ 0 }, 0);
	if (result != LOGIN_LIMITED)
		fprintf(stderr, "topicfs %s: rejected a token from %s: %s\n", all->gateway_name,
			l->address, ret_message);
	/* A bad token stays bad, even if the gateway has yet to load the users. */
	if (result == LOGIN_LIMITED || !r)
		return result;
	return r == -EAGAIN ? LOGIN_UNAVAILABLE : LOGIN_FAILED;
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
	all->overflow.seed = all->backoff.seed;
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

bool logins_follow(struct logins *all, const struct mount *m, struct provider *provider)
{
	all->mount = m;
	all->provider = provider;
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
