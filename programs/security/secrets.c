/*
 * The files are compared by content, which works however they are replaced: in place, by a rename,
 * or through a symbolic link, as in a Kubernetes Secret. A change takes effect when two readings in
 * a row agree. That skips a file that is half written, and a certificate whose key is about to
 * follow.
 */
#include "programs/security/secrets.h"

#include "lib/base/clock.h"
#include "lib/base/word_parse.h"
#include "lib/io/thread.h"
#include "lib/net/cert_file.h"
#include "programs/security/certificate.h"
#include "programs/security/client_ca.h"
#include "programs/security/logins.h"
#include "programs/security/provider.h"
#include "shared/client/reporter.h"
#include "shared/client/secret_file.h"

#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <sys/stat.h>
#include <unistd.h>

#define POLL_MS 500
#define WHY_LEN 512

/* One reading of the token file, of the client CA, or of the certificate and its key. */
struct reading {
	struct buf texts[2];
	const char *failed; /* the path that could not be read, or NULL */
	int err;
};

enum source_kind { SOURCE_TOKENS, SOURCE_CERTIFICATE, SOURCE_CLIENT_CA, SOURCE_OIDC_CA };

struct source {
	enum source_kind kind;
	unsigned slot;
	const char *option;
	const char *paths[2]; /* NULL if unused */
	struct reading last;
	struct cert_list certs;		/* those in use */
	bool is_settled;		/* `last` has been applied or rejected */
	bool is_fixed;			/* a pipe can be read only once */
	char mismatch[REPORT_TEXT_LEN]; /* an advertised name that `last` lacks, for `health` */
};

/* An advertised host, and the slot of the certificate that its clients get. */
struct served_name {
	char host[ADDRESS_NAME_MAX + 1];
	unsigned slot;
	bool is_guessed; /* clients may use another name */
};

struct secrets {
	const char *name;
	struct users *users;
	struct logins *logins;
	bool has_cluster_users;
	struct policy policy;
	struct provider *provider; /* NULL without OIDC */
	struct entrance entrances[ENTRANCE_SLOT_CNT];
	struct source sources[2 + 2 * ENTRANCE_SLOT_CNT];
	unsigned source_cnt;
	struct served_name names[LISTENERS_MAX];
	unsigned name_cnt;
	int stop_fd;
	pthread_t thread;
	bool has_thread;
};

static struct reading read_source(const struct source *s)
{
	struct reading r = { 0 };

	for (size_t i = 0; i < ARRAY_CNT(s->paths) && s->paths[i] && !r.err; i++) {
		r.err = secret_file_read(s->paths[i], &r.texts[i]);
		r.failed = r.err ? s->paths[i] : NULL;
	}
	return r;
}

static void reading_fini(struct reading *r)
{
	for (size_t i = 0; i < ARRAY_CNT(r->texts); i++)
		buf_fini(&r->texts[i]);
}

static bool is_same(const struct reading *a, const struct reading *b)
{
	for (size_t i = 0; i < ARRAY_CNT(a->texts); i++) {
		size_t len = a->texts[i].len;

		if (len != b->texts[i].len ||
		    (len && memcmp(a->texts[i].data, b->texts[i].data, len) != 0))
			return false;
	}
	return a->err == b->err;
}

/* Tells the broker about all certificates, after those of `s` have taken effect. */
static void report_certs(const struct secrets *all, struct source *s)
{
	struct cert_list list = { 0 };

	s->certs.cnt = 0;
	cert_text_list(&s->last.texts[0], s->paths[0], s->kind != SOURCE_CERTIFICATE, &s->certs);
	if (s->certs.cnt && s->certs.v->end_s <= clock_read_ms(CLOCK_REALTIME) / 1000)
		fprintf(stderr, "topicfs %s: a certificate in %s has expired\n", all->name,
			s->paths[0]);
	for (const struct source *o = all->sources; o < all->sources + all->source_cnt; o++)
		for (unsigned i = 0; i < o->certs.cnt; i++)
			cert_list_add(&list, &o->certs.v[i]);
	reporter_set_certs(&list);
}

/* Returns false if the certificate lacks a name that the one in use has. */
static bool check_names(const struct secrets *all, struct source *s)
{
	bool may_load = true;

	for (const struct served_name *n = all->names; n < all->names + all->name_cnt; n++) {
		if (n->slot != s->slot || !may_load ||
		    certificate_is_for(&s->last.texts[0], n->host))
			continue;
		may_load = !certificate_slot_is_for(s->slot, n->host);
		if (!may_load || !n->is_guessed)
			snprintf(s->mismatch, sizeof(s->mismatch),
				 "%.100s is not a certificate for the advertised host %.64s, so %s",
				 s->paths[0], n->host,
				 may_load ? "clients reject it" : "the previous one stays in use");
	}
	return may_load;
}

/* Returns an error message, or NULL. */
static const char *set_certificate(const struct secrets *all, struct source *s)
{
	const char *fault = certificate_check(&s->last.texts[0], &s->last.texts[1]);
	const char *mismatch = "";

	if (fault)
		return fault;
	*s->mismatch = '\0';
	if (check_names(all, s))
		fault = certificate_set(s->slot, &s->last.texts[0], &s->last.texts[1]);
	else
		fault = "the certificate lacks the advertised host";
	if (!fault && *s->mismatch)
		fprintf(stderr, "topicfs %s: %s\n", all->name, s->mismatch);
	for (unsigned i = 0; i < all->source_cnt && !*mismatch; i++)
		mismatch = all->sources[i].mismatch;
	reporter_set_mismatch(mismatch);
	return fault;
}

/* Returns false after printing an error. */
static bool apply(const struct secrets *all, struct source *s, bool is_reload)
{
	const struct reading *r = &s->last;
	char why[WHY_LEN] = "", fault[WHY_LEN / 2];
	const char *text;

	s->is_settled = true;
	/* The provider reads this file for each request, and reports its errors. */
	if (s->kind == SOURCE_OIDC_CA) {
		report_certs(all, s);
		return true;
	}
	if (r->err) {
		snprintf(why, sizeof(why), "cannot read %s: %s", r->failed, strerror(-r->err));
	} else if (s->kind == SOURCE_CERTIFICATE) {
		text = set_certificate(all, s);
		if (text)
			snprintf(why, sizeof(why), "%s, %s: %s", s->paths[0], s->paths[1], text);
	} else if (s->kind == SOURCE_CLIENT_CA) {
		text = client_ca_set(s->slot, &r->texts[0]);
		if (text)
			snprintf(why, sizeof(why), "%s: %s", s->paths[0], text);
	} else if (users_set(all->users, &r->texts[0], is_reload || all->has_cluster_users, fault,
			     sizeof(fault))) {
		logins_review(all->logins);
	} else {
		snprintf(why, sizeof(why), "%s: %s", s->paths[0], fault);
	}
	if (*why)
		fprintf(stderr, "topicfs %s: %s %s%s\n", all->name, s->option, why,
			is_reload ? "; the previous contents stay in use" : "");
	else if (is_reload)
		fprintf(stderr, "topicfs %s: reloaded %s\n", all->name, s->paths[0]);
	if (!*why && s->kind != SOURCE_TOKENS)
		report_certs(all, s);
	return !*why;
}

static bool load(const struct secrets *all, struct source *s)
{
	struct stat st;

	for (size_t i = 0; i < ARRAY_CNT(s->paths) && s->paths[i]; i++)
		s->is_fixed = s->is_fixed || stat(s->paths[i], &st) || !S_ISREG(st.st_mode);
	s->last = read_source(s);
	return apply(all, s, false);
}

static void check(const struct secrets *all, struct source *s)
{
	struct reading now;
	bool has_changed;

	if (s->is_fixed)
		return;
	now = read_source(s);
	has_changed = !is_same(&now, &s->last);
	reading_fini(&s->last);
	s->last = now;
	if (has_changed)
		s->is_settled = false;
	else if (!s->is_settled)
		apply(all, s, true);
}

static void *watch(void *arg)
{
	struct secrets *all = arg;
	struct pollfd stop = { all->stop_fd, POLLIN, 0 };

	while (poll(&stop, 1, POLL_MS) <= 0) {
		for (unsigned i = 0; i < all->source_cnt; i++)
			check(all, &all->sources[i]);
		if (all->provider)
			logins_expire(all->logins);
	}
	return NULL;
}

static bool start_thread(struct secrets *all)
{

	all->stop_fd = eventfd(0, EFD_CLOEXEC);
	all->has_thread = all->stop_fd >= 0 && !thread_start(&all->thread, watch, all);
	if (!all->has_thread)
		fprintf(stderr, "topicfs %s: out of threads or file descriptors\n", all->name);
	return all->has_thread;
}

static void add_source(struct secrets *all, struct source s)
{
	if (*s.paths)
		all->sources[all->source_cnt++] = s;
}

/* Returns an error message, or NULL. */
static const char *add_entrance(struct secrets *all, const struct program_options *o, unsigned slot)
{
	const struct listener_policy *l =
		slot ? &all->policy.listeners[slot - 1] : &all->policy.common;
	const char *const *v = l->text;
	const char *ca = v[LISTENER_CLIENT_CA] ?: o->client_ca;
	struct entrance *e = &all->entrances[slot];
	bool is_known = o->listen || !slot; /* the HTTP gateway has no named listeners */

	*e = (struct entrance){ .policy = l,
				.has_tls = !l->is_plaintext && (v[LISTENER_CERT] || o->tls_cert),
				.certificate_slot = v[LISTENER_CERT] ? slot : 0,
				.ca_slot = v[LISTENER_CLIENT_CA] ? slot : 0 };
	e->takes_certificates = e->has_tls && ca && entrance_allows(e, METHOD_CERTIFICATE);
	if (o->listen)
		return NULL;
	for (unsigned i = 0; i < o->listeners.cnt; i++)
		is_known |= !strcmp(o->listeners.v[i].name, l->name);
	if (!is_known)
		return "the gateway has no such listener";
	if (!e->has_tls && !l->is_plaintext && (v[LISTENER_TLS] || v[LISTENER_CLIENT_CA]))
		return "TLS requires tls.cert or --tls-cert";
	add_source(all, (struct source){ SOURCE_CERTIFICATE, slot, "tls.cert and tls.key",
					 .paths = { v[LISTENER_CERT], v[LISTENER_KEY] } });
	add_source(all, (struct source){ SOURCE_CLIENT_CA, slot, "client.ca",
					 .paths = { v[LISTENER_CLIENT_CA] } });
	return NULL;
}

static bool load_policy(struct secrets *all, const struct program_options *o)
{
	char why[SENTENCE_MAX] = "";
	struct buf text = { 0 };
	int r = o->security ? secret_file_read(o->security, &text) : 0;

	r = r ?: policy_parse(&all->policy, word_of_buf(&text), why);
	buf_fini(&text);
	for (unsigned slot = 0; !r && slot <= all->policy.listener_cnt; slot++) {
		const char *fault = add_entrance(all, o, slot);

		if (fault)
			r = sentence_refuse(why, "listener %s: %s",
					    all->entrances[slot].policy->name, fault);
	}
	if (!r && all->policy.oidc[OIDC_ISSUER]) {
		all->provider = provider_start(all->name, &all->policy);
		r = all->provider ? 0 : -ENOMEM;
	}
	if (r)
		fprintf(stderr, "topicfs %s: --security %s: %s\n", all->name, o->security ?: "",
			*why ? why : strerror(-r));
	return !r;
}

static void add_name(struct secrets *all, const char *host, const struct entrance *e,
		     bool is_guessed)
{
	const struct word bare = word_trim(word_of(host), "[]");
	struct served_name *n = &all->names[all->name_cnt];

	if (!bare.len || !e->has_tls)
		return;
	*n = (struct served_name){ .slot = e->certificate_slot, .is_guessed = is_guessed };
	snprintf(n->host, sizeof(n->host), "%.*s", (int)bare.len, bare.text);
	all->name_cnt++;
}

static void find_names(struct secrets *all, const struct program_options *o)
{
	const char *passed = o->listen ? getenv(LISTENERS_ADVERTISED_ENV) : NULL;
	struct advertised a;

	if (passed && endpoint_parse_advertised(passed, &a))
		add_name(all, a.host, all->entrances, true);
	for (unsigned i = 0; !o->listen && i < o->listeners.cnt; i++)
		add_name(all, o->listeners.v[i].advertised.host,
			 secrets_entrance(all, o->listeners.v[i].name), false);
}

static bool load_all(struct secrets *all, const struct program_options *o)
{
	bool needs_thread;

	add_source(all, (struct source){ SOURCE_TOKENS, 0, "--tokens", .paths = { o->tokens } });
	add_source(all, (struct source){ SOURCE_CERTIFICATE, 0, "--tls-cert and --tls-key",
					 .paths = { o->tls_cert, o->tls_key } });
	add_source(all, (struct source){ SOURCE_CLIENT_CA, 0, "--client-ca",
					 .paths = { o->client_ca } });
	if (!load_policy(all, o))
		return false;
	find_names(all, o);
	add_source(all,
		   (struct source){ SOURCE_OIDC_CA, .paths = { all->policy.oidc[OIDC_CA_FILE] } });
	needs_thread = all->provider;
	for (unsigned i = 0; i < all->source_cnt; i++) {
		if (!load(all, &all->sources[i]))
			return false;
		needs_thread |= !all->sources[i].is_fixed;
	}
	return !needs_thread || start_thread(all);
}

struct secrets *secrets_start(const struct program *p, const struct program_options *o)
{
	struct secrets *all = calloc(1, sizeof(*all));
	bool requires_login = o->tokens || o->has_users;
	struct users *users = requires_login ? users_new() : NULL;
	struct logins *logins = users ? logins_new(p->name, users) : NULL;

	if (!all || (requires_login && !logins)) {
		fprintf(stderr, "topicfs %s: out of memory\n", p->name);
		logins_free(logins);
		users_free(users);
		free(all);
		return NULL;
	}
	all->name = p->name;
	all->users = users;
	all->logins = logins;
	all->has_cluster_users = o->has_users;
	all->stop_fd = -1;
	if (o->has_users)
		users_allow_others(users);
	sigaction(SIGHUP, &(struct sigaction){ .sa_handler = SIG_IGN }, NULL);
	if (load_all(all, o))
		return all;
	secrets_stop(all);
	return NULL;
}

const struct entrance *secrets_entrance(const struct secrets *s, const char *listener)
{
	const struct listener_policy *l = policy_of(&s->policy, listener);

	return &s->entrances[l == &s->policy.common ? 0 : 1 + (l - s->policy.listeners)];
}

struct provider *secrets_provider(const struct secrets *s)
{
	return s->provider;
}

bool secrets_connect(struct secrets *s, const struct mount *m)
{
	if (!s->has_cluster_users || logins_follow(s->logins, m, s->provider))
		return true;
	fprintf(stderr, "topicfs %s: out of memory or threads\n", s->name);
	return false;
}

struct logins *secrets_logins(const struct secrets *s)
{
	return s->logins;
}

struct users *secrets_users(const struct secrets *s)
{
	return s->users;
}

void secrets_stop(struct secrets *s)
{
	if (s->has_thread && !eventfd_write(s->stop_fd, 1))
		pthread_join(s->thread, NULL);
	if (s->stop_fd >= 0)
		close(s->stop_fd);
	for (unsigned i = 0; i < s->source_cnt; i++)
		reading_fini(&s->sources[i].last);
	for (unsigned slot = 0; slot < ENTRANCE_SLOT_CNT; slot++) {
		certificate_clear(slot);
		client_ca_clear(slot);
	}
	provider_stop(s->provider);
	policy_fini(&s->policy);
	logins_free(s->logins);
	users_free(s->users);
	free(s);
}
