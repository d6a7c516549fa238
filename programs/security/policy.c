#include "programs/security/policy.h"

#include "lib/base/name.h"
#include "lib/base/word_parse.h"

#include <ctype.h>
#include <errno.h>
#include <stdlib.h>
#include <strings.h>

#define LISTENER_PREFIX "listener.name."
#define BLANKS " \t\r"
/* Only those with a public key. With HMAC, anyone who can verify a token can also make one. */
#define ALGORITHMS "RS256,RS384,RS512,PS256,PS384,PS512,ES256,ES384,ES512"

const char *const login_method_names[METHOD_CNT] = { "SCRAM-SHA-256", "SCRAM-SHA-512", "PLAIN",
						     "OAUTHBEARER", "certificate" };

static const char *const listener_names[LISTENER_SETTING_CNT] = {
	[LISTENER_METHODS] = "login.methods",
	[LISTENER_RULES] = "ssl.principal.mapping.rules",
	[LISTENER_SOURCE] = "ssl.principal.source",
	[LISTENER_TLS] = "tls",
	[LISTENER_CERT] = "tls.cert",
	[LISTENER_KEY] = "tls.key",
	[LISTENER_CLIENT_CA] = "client.ca",
	[LISTENER_USER] = "user",
};

static const char *const oidc_names[OIDC_SETTING_CNT] = {
	[OIDC_ISSUER] = "oidc.issuer",
	[OIDC_AUDIENCE] = "oidc.audience",
	[OIDC_ALGORITHMS] = "oidc.algorithms",
	[OIDC_KEYS_URL] = "oidc.jwks.url",
	[OIDC_CA_FILE] = "oidc.ca.file",
	[OIDC_USER_CLAIM] = "oidc.user.claim",
	[OIDC_USER_PREFIX] = "oidc.user.prefix",
	[OIDC_CREATES_USERS] = "oidc.create.users",
	[OIDC_GROUPS_CLAIM] = "oidc.groups.claim",
	[OIDC_CLIENT_ID] = "oidc.client.id",
	[OIDC_CLIENT_SECRET_FILE] = "oidc.client.secret.file",
	[OIDC_SCOPE] = "oidc.scope",
	[OIDC_AUDIENCE_CLAIM] = "oidc.audience.claim",
	[OIDC_FALLBACK_CLAIM] = "oidc.fallback.claim",
	[OIDC_CLIENT_AUDIENCE] = "oidc.client.audience",
	[OIDC_ADMITS_ANYONE] = "oidc.allow.any.account",
	[OIDC_GROUP] = "oidc.group",
	[OIDC_REQUIRED_CLAIM] = "oidc.required.claim",
	[OIDC_USER_MAPPING] = "oidc.user.mapping",
	[OIDC_FALLBACK_MAPPING] = "oidc.fallback.mapping",
};

static const char *const oidc_defaults[OIDC_SETTING_CNT] = {
	[OIDC_ALGORITHMS] = "RS256,ES256", [OIDC_USER_CLAIM] = "sub",	   [OIDC_USER_PREFIX] = "",
	[OIDC_CREATES_USERS] = "true",	   [OIDC_GROUPS_CLAIM] = "groups", [OIDC_SCOPE] = "openid",
	[OIDC_AUDIENCE_CLAIM] = "aud",	   [OIDC_ADMITS_ANYONE] = "false",
};

/* ---- Values ---- */

static bool next_item(const char **list, struct word *ret)
{
	*list += strspn(*list, "," BLANKS);
	*ret = (struct word){ *list, strcspn(*list, "," BLANKS) };
	*list += ret->len;
	return ret->len;
}

bool policy_list_has(const char *list, struct word item)
{
	for (struct word w; next_item(&list, &w);)
		if (!word_compare(w, item))
			return true;
	return false;
}

bool policy_is_safe_url(const char *url)
{
	static const char *const local[] = { "http://127.0.0.1", "http://localhost",
					     "http://[::1]" };

	for (unsigned i = 0; i < ARRAY_CNT(local); i++) {
		const char *rest = url + strlen(local[i]);

		if (strncmp(url, local[i], strlen(local[i])) != 0)
			continue;
		rest += *rest == ':' ? 1 + strspn(rest + 1, "0123456789") : 0;
		return !*rest || *rest == '/';
	}
	return !strncmp(url, "https://", 8) && url[8];
}

/* Returns cnt if the name is not there. */
static unsigned find_name(const char *const *names, unsigned cnt, struct word name)
{
	unsigned i = 0;

	while (i < cnt &&
	       (strlen(names[i]) != name.len || strncasecmp(names[i], name.text, name.len) != 0))
		i++;
	return i;
}

static bool is_flag(const char *value)
{
	return !strcmp(value, "true") || !strcmp(value, "false");
}

/* ---- Lines ---- */

static char *trim(char *text)
{
	struct word w = word_trim(word_of(text), BLANKS);

	text += w.text - text;
	text[w.len] = 0;
	return text;
}

static int add_group(struct policy *p, char *value, char ret_message[SENTENCE_MAX])
{
	char *colon = strrchr(value, ':');
	uint64_t gid;

	if (!colon || colon == value || word_parse_uint(word_of(colon + 1), UINT32_MAX - 1, &gid))
		return sentence_refuse(ret_message, "expected oidc.group=NAME:GID");
	*colon = 0;
	buf_put(&p->groups, &(struct oidc_group){ value, (uint32_t)gid },
		sizeof(struct oidc_group));
	return buf_err(&p->groups);
}

static int add_requirement(struct policy *p, char *value, char ret_message[SENTENCE_MAX])
{
	struct oidc_requirement q = { .claim = trim(strsep(&value, "=")) };

	q.value = value ? trim(value) : "";
	if (!*q.claim || !*q.value)
		return sentence_refuse(ret_message, "expected oidc.required.claim=CLAIM=VALUE");
	buf_put(&p->requirements, &q, sizeof(q));
	return buf_err(&p->requirements);
}

static int add_mapping(struct policy *p, char *value, bool is_fallback,
		       char ret_message[SENTENCE_MAX])
{
	char *arrow = strstr(value, "->");

	if (!arrow)
		return sentence_refuse(ret_message, "expected a mapping such as *@a.com -> a.*");
	*arrow = 0;
	return name_map_add(&p->mappings,
			    &(struct name_mapping){ trim(value), trim(arrow + 2), is_fallback },
			    ret_message);
}

static struct listener_policy *get_listener(struct policy *p, struct word name)
{
	char upper[PLACE_NAME_MAX + 1] = "";
	const struct listener_policy *found;

	if (!place_is_name(name))
		return NULL;
	for (size_t i = 0; i < name.len; i++)
		upper[i] = (char)toupper((unsigned char)name.text[i]);
	found = policy_of(p, upper);
	if (found != &p->common)
		return &p->listeners[found - p->listeners];
	if (p->listener_cnt == LISTENERS_MAX)
		return NULL;
	memcpy(p->listeners[p->listener_cnt].name, upper, sizeof(upper));
	return &p->listeners[p->listener_cnt++];
}

static int reject_unknown(const char *name, char ret_message[SENTENCE_MAX])
{
	const char *nearest = name_nearest(name, oidc_names, OIDC_SETTING_CNT)
				      ?: name_nearest(name, listener_names, LISTENER_SETTING_CNT);

	return sentence_refuse(ret_message, "unknown setting \"%.64s\"%s%s%s", name,
			       nearest ? "; did you mean " : "", nearest ?: "", nearest ? "?" : "");
}

static int take_setting(struct policy *p, const char *name, char *value,
			char ret_message[SENTENCE_MAX])
{
	struct listener_policy *l = &p->common;
	unsigned idx = find_name(oidc_names, OIDC_SETTING_CNT, word_of(name));

	if (idx == OIDC_GROUP)
		return add_group(p, value, ret_message);
	if (idx == OIDC_REQUIRED_CLAIM)
		return add_requirement(p, value, ret_message);
	if (idx == OIDC_USER_MAPPING || idx == OIDC_FALLBACK_MAPPING)
		return add_mapping(p, value, idx == OIDC_FALLBACK_MAPPING, ret_message);
	if (idx < OIDC_SETTING_CNT) {
		p->oidc[idx] = *value ? value : NULL;
		return 0;
	}
	if (!strncmp(name, LISTENER_PREFIX, strlen(LISTENER_PREFIX))) {
		name += strlen(LISTENER_PREFIX);
		l = get_listener(p, (struct word){ name, strcspn(name, ".") });
		name += strcspn(name, ".");
		if (!l || !*name++)
			return sentence_refuse(ret_message,
					       "expected " LISTENER_PREFIX
					       "NAME.SETTING for at most %d listeners",
					       LISTENERS_MAX);
	}
	idx = find_name(listener_names, LISTENER_SETTING_CNT, word_of(name));
	if (idx == LISTENER_SETTING_CNT)
		return reject_unknown(name, ret_message);
	if (idx >= LISTENER_TLS && l == &p->common)
		return sentence_refuse(ret_message, "expected " LISTENER_PREFIX "NAME.%s", name);
	l->text[idx] = *value ? value : NULL;
	return 0;
}

static int take_lines(struct policy *p, char ret_message[SENTENCE_MAX])
{
	char *rest = (char *)word_skip_bom(word_of(p->file)).text;

	for (unsigned number = 1; rest; number++) {
		char *value = trim(strsep(&rest, "\n")), *name, why[SENTENCE_MAX];
		int r;

		if (!*value || *value == '#')
			continue;
		name = trim(strsep(&value, "="));
		r = value ? take_setting(p, name, trim(value), why)
			  : sentence_refuse(why, "expected NAME=VALUE");
		if (r == -EINVAL)
			sentence_refuse(ret_message, "line %u: %s", number, why);
		if (r)
			return r;
	}
	return 0;
}

/* ---- Checks ---- */

static int check_mappings(struct policy *p, char ret_message[SENTENCE_MAX])
{
	const struct name_mapping *all = (const void *)p->mappings.data;
	bool has_user = false, has_fallback = false;
	int r = 0;

	for (size_t i = 0; i < p->mappings.len / sizeof(*all); i++) {
		const struct name_mapping *m = &all[i];
		bool is_default = !m->is_fallback && !strcmp(m->from, "*") && !strcmp(m->to, "*");

		/* Otherwise admin@example.com could become the cluster's `admin`. */
		if (*m->to == '*' && !*p->oidc[OIDC_USER_PREFIX] && !is_default)
			return sentence_refuse(ret_message,
					       "the mapping to \"%.64s\" can yield an existing "
					       "user; start it with a prefix, or set "
					       "oidc.user.prefix",
					       m->to);
		has_user |= !m->is_fallback;
		has_fallback |= m->is_fallback;
	}
	if (has_fallback && !p->oidc[OIDC_FALLBACK_CLAIM])
		return sentence_refuse(ret_message,
				       "oidc.fallback.mapping requires oidc.fallback.claim");
	if (!has_user)
		r = name_map_add(&p->mappings, &(struct name_mapping){ "*", "*", false },
				 ret_message);
	if (!r && !has_fallback && p->oidc[OIDC_FALLBACK_CLAIM])
		r = name_map_add(&p->mappings, &(struct name_mapping){ "*", "app.*", true },
				 ret_message);
	return r;
}

/* A provider may also issue tokens to strangers. */
static int check_admission(const struct policy *p, char ret_message[SENTENCE_MAX])
{
	const struct oidc_requirement *all = (const void *)p->requirements.data;

	if (!is_flag(p->oidc[OIDC_ADMITS_ANYONE]))
		return sentence_refuse(ret_message, "oidc.allow.any.account must be true or false");
	/* Anyone can verify an address of their own. */
	for (size_t i = 0; i < p->requirements.len / sizeof(*all); i++)
		if (strcmp(all[i].claim, "email_verified") != 0)
			return 0;
	if (!strcmp(p->oidc[OIDC_CREATES_USERS], "false") ||
	    !strcmp(p->oidc[OIDC_ADMITS_ANYONE], "true"))
		return 0;
	return sentence_refuse(
		ret_message, "every account of the OIDC provider could log in; set "
			     "oidc.required.claim or oidc.create.users=false, or accept this with "
			     "oidc.allow.any.account=true");
}

static int check_oidc(struct policy *p, char ret_message[SENTENCE_MAX])
{
	const char **v = p->oidc, *list;
	bool has_any = p->groups.len || p->requirements.len || p->mappings.len;
	struct word item;

	for (unsigned i = 0; i < OIDC_SETTING_CNT; i++)
		has_any |= v[i] != NULL;
	if (!has_any)
		return 0;
	for (unsigned i = 0; i < OIDC_SETTING_CNT; i++)
		v[i] = v[i] ?: oidc_defaults[i];
	if (!v[OIDC_ISSUER] || !v[OIDC_AUDIENCE])
		return sentence_refuse(ret_message, "OIDC requires oidc.issuer and oidc.audience");
	if (!policy_is_safe_url(v[OIDC_KEYS_URL] ?: v[OIDC_ISSUER]))
		return sentence_refuse(ret_message,
				       "%s must start with https://, unless it is on a loopback "
				       "address",
				       oidc_names[v[OIDC_KEYS_URL] ? OIDC_KEYS_URL : OIDC_ISSUER]);
	if (v[OIDC_CLIENT_ID] && v[OIDC_KEYS_URL])
		return sentence_refuse(ret_message,
				       "oidc.client.id needs the issuer's discovery document, so "
				       "remove oidc.jwks.url");
	if (!is_flag(v[OIDC_CREATES_USERS]))
		return sentence_refuse(ret_message, "oidc.create.users must be true or false");
	for (list = v[OIDC_ALGORITHMS]; next_item(&list, &item);)
		if (!policy_list_has(ALGORITHMS, item))
			return sentence_refuse(ret_message,
					       "oidc.algorithms can list only " ALGORITHMS);
	return check_mappings(p, ret_message) ?: check_admission(p, ret_message);
}

static int parse_methods(const struct policy *p, struct listener_policy *l,
			 char ret_message[SENTENCE_MAX])
{
	const char *list = l->text[LISTENER_METHODS];
	unsigned usable = ~0U;
	struct word item;

	if (!p->oidc[OIDC_ISSUER])
		usable &= ~(1U << METHOD_OAUTHBEARER);
	l->methods = list ? 0 : usable;
	while (list && next_item(&list, &item)) {
		unsigned idx = find_name(login_method_names, METHOD_CNT, item);

		if (idx == METHOD_CNT)
			return sentence_refuse(ret_message,
					       "login.methods can list PLAIN, SCRAM-SHA-256, "
					       "SCRAM-SHA-512, OAUTHBEARER and certificate");
		l->methods |= 1U << idx;
	}
	if (l->methods & ~usable)
		return sentence_refuse(ret_message, "OAUTHBEARER requires oidc.issuer");
	return 0;
}

static int check_listener(const struct policy *p, struct listener_policy *l,
			  char ret_message[SENTENCE_MAX])
{
	static const char *const sources[] = { "subject", "san.uri", "san.dns", "san.email" };
	const char **v = l->text;
	char why[SENTENCE_MAX];
	unsigned source;
	int r;

	for (unsigned i = 0; i < LISTENER_TLS; i++)
		v[i] = v[i] ?: p->common.text[i];
	source = find_name(sources, ARRAY_CNT(sources), word_of(v[LISTENER_SOURCE] ?: "subject"));
	if (source == ARRAY_CNT(sources))
		return sentence_refuse(ret_message, "ssl.principal.source must be subject, "
						    "san.uri, san.dns or san.email");
	l->source = (enum principal_source)source;
	l->is_plaintext = v[LISTENER_TLS] && !strcmp(v[LISTENER_TLS], "false");
	if (v[LISTENER_TLS] && !is_flag(v[LISTENER_TLS]))
		return sentence_refuse(ret_message, "tls must be true or false");
	if (!v[LISTENER_CERT] != !v[LISTENER_KEY])
		return sentence_refuse(ret_message, "tls.cert and tls.key must be set together");
	if (l->is_plaintext && (v[LISTENER_CERT] || v[LISTENER_CLIENT_CA]))
		return sentence_refuse(ret_message, "tls=false allows no certificates");
	if (v[LISTENER_USER] && access_user_name_fault(word_of(v[LISTENER_USER])))
		return sentence_refuse(ret_message, "user must be a name in cluster/users");
	r = principal_rules_parse(word_of(v[LISTENER_RULES] ?: ""), &l->rules, why);
	if (r == -EINVAL)
		sentence_refuse(ret_message, "%s: %s", listener_names[LISTENER_RULES], why);
	return r ?: parse_methods(p, l, ret_message);
}

int policy_parse(struct policy *p, struct word text, char ret_message[SENTENCE_MAX])
{
	char why[SENTENCE_MAX];
	int r;

	p->file = strndup(text.len ? text.text : "", text.len);
	if (!p->file)
		return -ENOMEM;
	if (strlen(p->file) != text.len)
		return sentence_refuse(ret_message, "the file has NUL bytes; save it as UTF-8");
	r = take_lines(p, ret_message) ?: check_oidc(p, ret_message)
				       ?: check_listener(p, &p->common, ret_message);
	for (unsigned i = 0; !r && i < p->listener_cnt; i++) {
		r = check_listener(p, &p->listeners[i], why);
		if (r == -EINVAL)
			sentence_refuse(ret_message, "listener %s: %s", p->listeners[i].name, why);
	}
	return r;
}

void policy_fini(struct policy *p)
{
	principal_rules_fini(&p->common.rules);
	for (unsigned i = 0; i < p->listener_cnt; i++)
		principal_rules_fini(&p->listeners[i].rules);
	buf_fini(&p->groups);
	buf_fini(&p->requirements);
	buf_fini(&p->mappings);
	free(p->file);
}

const struct listener_policy *policy_of(const struct policy *p, const char *listener)
{
	for (unsigned i = 0; i < p->listener_cnt; i++)
		if (!strcmp(p->listeners[i].name, listener))
			return &p->listeners[i];
	return &p->common;
}
