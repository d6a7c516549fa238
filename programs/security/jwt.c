#include "programs/security/jwt.h"

#include "lib/base/array.h"

#include <errno.h>
#include <jose/jose.h>
#include <stdio.h>
#include <stdlib.h>

#define KEYS_MAX 64U
/* Bounds `exp` and `nbf`, so that they fit in milliseconds. */
#define TIME_MAX_S 1e12

struct jwt_keys {
	json_t *list;
};

#define REJECT(...) (sentence_refuse(ret_message, __VA_ARGS__), -EACCES)

/* Returns "" unless the member is a string. */
static const char *text_of(const json_t *object, const char *name)
{
	return json_string_value(json_object_get(object, name)) ?: "";
}

/* ---- Keys ---- */

static bool can_sign(const json_t *key)
{
	const char *type = text_of(key, "kty"), *use = text_of(key, "use");

	return (!strcmp(type, "RSA") || !strcmp(type, "EC")) && (!*use || !strcmp(use, "sig"));
}

struct jwt_keys *jwt_keys_parse(struct word text)
{
	json_t *set = json_loadb(text.len ? text.text : "", text.len, 0, NULL);
	const json_t *all = json_object_get(set, "keys");
	struct jwt_keys *keys = malloc(sizeof(*keys));
	json_t *list = json_array();

	for (size_t i = 0; i < json_array_size(all) && json_array_size(list) < KEYS_MAX; i++)
		if (can_sign(json_array_get(all, i)))
			json_array_append(list, json_array_get(all, i));
	json_decref(set);
	if (keys && json_array_size(list)) {
		keys->list = list;
		return keys;
	}
	json_decref(list);
	free(keys);
	return NULL;
}

void jwt_keys_free(struct jwt_keys *keys)
{
	if (keys)
		json_decref(keys->list);
	free(keys);
}

/* ---- The signature ---- */

static bool split(struct word token, struct word ret[3])
{
	for (unsigned i = 0; i < 3; i++) {
		const char *dot = token.len ? memchr(token.text, '.', token.len) : NULL;

		ret[i] = (struct word){ token.text, dot ? (size_t)(dot - token.text) : token.len };
		if (!dot)
			return i == 2;
		token = (struct word){ dot + 1, token.len - ret[i].len - 1 };
	}
	return false;
}

bool jwt_is_one(struct word token)
{
	struct word parts[3];

	/* A JSON object in base64 starts like this. */
	return split(token, parts) && parts[0].len > 2 && *token.text == 'e';
}

/* Returns NULL unless the part is a JSON object. */
static json_t *decode(struct word part)
{
	char *text = malloc(part.len + 1);
	size_t len = text ? jose_b64_dec_buf(part.text, part.len, text, part.len + 1) : SIZE_MAX;
	json_t *object =
		len <= part.len ? json_loadb(text, len, JSON_REJECT_DUPLICATES, NULL) : NULL;

	free(text);
	if (json_is_object(object))
		return object;
	json_decref(object);
	return NULL;
}

static void ignore_error(void *misc, const char *file, int line, uint64_t err, const char *fmt,
			 va_list args)
{
}

static bool is_signed_with(const struct word parts[3], const json_t *key)
{
	json_t *jws =
		json_pack("{s:s%,s:s%,s:s%}", "protected", parts[0].text, parts[0].len, "payload",
			  parts[1].text, parts[1].len, "signature", parts[2].text, parts[2].len);
	jose_cfg_t *cfg = jose_cfg();
	bool is_valid = false;

	if (jws && cfg) {
		jose_cfg_set_err_func(cfg, ignore_error, NULL);
		is_valid = jose_jws_ver(cfg, jws, NULL, key, true);
	}
	if (cfg)
		jose_cfg_decref(cfg);
	json_decref(jws);
	return is_valid;
}

/* A key in the header, or its address, is ignored. */
static int check_signature(const struct policy *p, const struct jwt_keys *keys,
			   const json_t *header, const struct word parts[3],
			   char ret_message[SENTENCE_MAX])
{
	const char *algorithm = text_of(header, "alg"), *id = text_of(header, "kid");

	if (!parts[2].len || !strcmp(algorithm, "none"))
		return REJECT("the token is not signed");
	if (!policy_list_has(p->oidc[OIDC_ALGORITHMS], word_of(algorithm)))
		return REJECT("the token's algorithm \"%.20s\" is not in oidc.algorithms",
			      algorithm);
	if (json_object_get(header, "crit"))
		return REJECT("the token has a critical extension");
	for (size_t i = 0; keys && i < json_array_size(keys->list); i++) {
		const json_t *key = json_array_get(keys->list, i);

		if ((!*id || !strcmp(id, text_of(key, "kid"))) &&
		    *text_of(key, "kty") == (*algorithm == 'E' ? 'E' : 'R') &&
		    is_signed_with(parts, key))
			return 0;
	}
	return sentence_fail(ret_message, -ENOKEY,
			     "the token is not signed with a key of the provider (kid %.60s)",
			     *id ? id : "missing");
}

/* ---- The claims ---- */

/* The name is that of a claim, or else a path with dots. A key in the path can have dots too, as
 * "kubernetes.io" does. */
static const json_t *find_claim(const json_t *claims, const char *name)
{
	const char *dot = name;

	while (!json_object_get(claims, name) && (dot = strchr(dot, '.'))) {
		const json_t *inner = json_object_getn(claims, name, (size_t)(dot++ - name));

		if (json_is_object(inner)) {
			claims = inner;
			name = dot;
		}
	}
	return json_object_get(claims, name);
}

/* A claim with several values can also be a single string. */
static const char *value_at(const json_t *claim, size_t idx)
{
	if (json_is_string(claim))
		return idx ? NULL : json_string_value(claim);
	return idx < json_array_size(claim) ? json_string_value(json_array_get(claim, idx)) ?: ""
					    : NULL;
}

static int check_audience(const struct policy *p, const json_t *claims,
			  char ret_message[SENTENCE_MAX])
{
	const json_t *claim = find_claim(claims, p->oidc[OIDC_AUDIENCE_CLAIM]);
	const char *value;

	if (strcmp(text_of(claims, "iss"), p->oidc[OIDC_ISSUER]) != 0)
		return REJECT("the token's issuer \"%.100s\" is not oidc.issuer",
			      text_of(claims, "iss"));
	for (size_t i = 0; (value = value_at(claim, i)); i++)
		if (policy_list_has(p->oidc[OIDC_AUDIENCE], word_of(value)))
			return 0;
	return REJECT("the token's audience \"%.100s\" is not in oidc.audience",
		      value_at(claim, 0) ?: "");
}

static int64_t time_of(const json_t *claims, const char *name)
{
	double seconds = json_number_value(json_object_get(claims, name));

	return (int64_t)(1000 * MAX(MIN(seconds, TIME_MAX_S), 0.0));
}

static int check_times(const json_t *claims, int64_t now_ms, struct jwt_identity *ret,
		       char ret_message[SENTENCE_MAX])
{
	if (!json_is_number(json_object_get(claims, "exp")))
		return REJECT("the token has no expiry time");
	ret->lifetime_ms = time_of(claims, "exp") - now_ms;
	if (ret->lifetime_ms <= 0)
		return REJECT("the token expired %lld s ago", (long long)-ret->lifetime_ms / 1000);
	if (time_of(claims, "nbf") > now_ms + JWT_SKEW_S * 1000LL)
		return REJECT("the token is not valid yet; compare the clocks");
	return 0;
}

/* A boolean or an integer matches its JSON text. */
static bool is_value(const json_t *item, const char *value)
{
	char number[24];

	if (json_is_boolean(item))
		return !strcmp(value, json_is_true(item) ? "true" : "false");
	if (!json_is_integer(item))
		return json_is_string(item) && !strcmp(value, json_string_value(item));
	snprintf(number, sizeof(number), "%lld", (long long)json_integer_value(item));
	return !strcmp(value, number);
}

static bool meets(const json_t *claims, const struct oidc_requirement *q)
{
	const json_t *claim = find_claim(claims, q->claim);
	const char *text = json_string_value(claim);

	for (size_t i = 0; i < json_array_size(claim); i++)
		if (is_value(json_array_get(claim, i), q->value))
			return true;
	/* Only scopes are separated by spaces. The name of a group can contain a space. */
	if (!text || (strcmp(q->claim, "scope") != 0 && strcmp(q->claim, "scp") != 0))
		return is_value(claim, q->value);
	for (; *text; text += strspn(text, " ")) {
		struct word scope = { text, strcspn(text, " ") };

		if (word_is(scope, q->value))
			return true;
		text += scope.len;
	}
	return false;
}

static int check_requirements(const struct policy *p, const json_t *claims,
			      char ret_message[SENTENCE_MAX])
{
	const struct oidc_requirement *all = (const void *)p->requirements.data;
	size_t cnt = p->requirements.len / sizeof(*all);

	for (size_t i = 0; i < cnt; i++) {
		bool is_met = false;

		for (size_t k = 0; !is_met && k < cnt; k++)
			is_met = !strcmp(all[k].claim, all[i].claim) && meets(claims, &all[k]);
		if (!is_met)
			return REJECT("the token's claim \"%.60s\" %s (oidc.required.claim)",
				      all[i].claim,
				      find_claim(claims, all[i].claim) ? "has no accepted value"
								       : "is missing");
	}
	return 0;
}

/* Whether the claim names the client through which a person has signed in. All of the client's
 * users have that value. The subject of a client's own token is its ID, which Auth0 extends with
 * "@clients". Entra uses the `oid` instead. */
static bool is_shared(const json_t *claims, const char *claim, const char *value)
{
	const char *subject = text_of(claims, "sub");
	size_t len = strlen(value);

	if (!policy_list_has("azp,appid,client_id,cid", word_of(claim)) ||
	    !strcmp(subject, text_of(claims, "oid")))
		return false;
	return strncmp(subject, value, len) != 0 ||
	       (subject[len] && strcmp(subject + len, "@clients") != 0);
}

static int get_name(const struct policy *p, const json_t *claims, struct jwt_identity *ret,
		    char ret_message[SENTENCE_MAX])
{
	const json_t *verified = json_object_get(claims, "email_verified");
	const char *claim = p->oidc[OIDC_USER_CLAIM], *value, *fault;
	bool is_fallback = p->oidc[OIDC_FALLBACK_CLAIM] && !find_claim(claims, claim);
	char mapped[NAME_MAP_SIZE] = "", name[2 * NAME_MAP_SIZE];

	claim = is_fallback ? p->oidc[OIDC_FALLBACK_CLAIM] : claim;
	value = json_string_value(find_claim(claims, claim));
	if (!value || !*value)
		return REJECT("the token has no claim \"%.60s\" (%s)", claim,
			      is_fallback ? "oidc.fallback.claim" : "oidc.user.claim");
	if (is_fallback && is_shared(claims, claim, value))
		return REJECT("the claim \"%.60s\" names the token's client, not its user; use "
			      "oidc.fallback.claim=sub",
			      claim);
	/* Many providers let a user enter any address. */
	if (!strcmp(claim, "email") && !is_value(verified, "true"))
		return REJECT("the token's email address is not verified: email_verified is %s",
			      verified ? "not true" : "missing");
	fault = name_map_apply(&p->mappings, is_fallback, value, mapped);
	snprintf(name, sizeof(name), "%s%s", p->oidc[OIDC_USER_PREFIX], mapped);
	fault = fault ?: access_user_name_fault(word_of(name));
	if (fault)
		return REJECT("the claim \"%.60s\" is unusable: %s", claim, fault);
	memcpy(ret->name, name, sizeof(ret->name));
	return 0;
}

/* Dropping a group could avoid a deny rule. */
static int add_group(struct jwt_identity *who, uint32_t gid, char ret_message[SENTENCE_MAX])
{
	unsigned idx = 0;

	while (idx < who->group_cnt && who->groups[idx] < gid)
		idx++;
	if (idx < who->group_cnt && who->groups[idx] == gid)
		return 0;
	if (who->group_cnt == ACCESS_USER_GROUPS_MAX)
		return REJECT("the token maps to more than %u groups", ACCESS_USER_GROUPS_MAX);
	ARRAY_OPEN_GAP(who->groups, who->group_cnt, idx);
	who->groups[idx] = gid;
	return 0;
}

static int get_groups(const struct policy *p, const json_t *claims, struct jwt_identity *ret,
		      char ret_message[SENTENCE_MAX])
{
	const json_t *claim = find_claim(claims, p->oidc[OIDC_GROUPS_CLAIM]);
	const struct oidc_group *groups = (const void *)p->groups.data;
	const char *value;
	int r = 0;

	ret->group_cnt = 0;
	if (p->groups.len &&
	    json_object_get(json_object_get(claims, "_claim_names"), p->oidc[OIDC_GROUPS_CLAIM]))
		return REJECT("the token only refers to its groups, usually because they are many");
	for (size_t i = 0; !r && (value = value_at(claim, i)); i++)
		for (size_t k = 0; !r && k < p->groups.len / sizeof(*groups); k++)
			r = strcmp(groups[k].name, value)
				    ? 0
				    : add_group(ret, groups[k].gid, ret_message);
	return r;
}

int jwt_verify(const struct policy *p, const struct jwt_keys *keys, struct word token,
	       int64_t now_ms, struct jwt_identity *ret, char ret_message[SENTENCE_MAX])
{
	struct word parts[3];
	json_t *header = split(token, parts) ? decode(parts[0]) : NULL;
	json_t *claims = header ? decode(parts[1]) : NULL;
	int r = claims ? check_signature(p, keys, header, parts, ret_message)
		       : REJECT("the token is not a JWT");

	r = r ?: check_audience(p, claims, ret_message);
	r = r ?: check_times(claims, now_ms, ret, ret_message);
	r = r ?: check_requirements(p, claims, ret_message);
	r = r ?: get_name(p, claims, ret, ret_message);
	r = r ?: get_groups(p, claims, ret, ret_message);
	json_decref(header);
	json_decref(claims);
	return r;
}
