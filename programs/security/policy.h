/* The file of --security: single sign-on, names in certificates, and the settings of listeners. */
#ifndef TOPICFS_GATEWAY_SECURITY_POLICY_H
#define TOPICFS_GATEWAY_SECURITY_POLICY_H

#include "programs/security/name_map.h"
#include "programs/security/principal.h"
#include "shared/client/listeners.h"

/* The first two have the numbers of enum scram_mechanism. */
enum login_method {
	METHOD_SCRAM_SHA_256,
	METHOD_SCRAM_SHA_512,
	METHOD_PLAIN,
	METHOD_OAUTHBEARER,
	METHOD_CERTIFICATE,
	METHOD_CNT,
};

extern const char *const login_method_names[METHOD_CNT];

enum listener_setting {
	LISTENER_METHODS,
	LISTENER_RULES,
	LISTENER_SOURCE,
	/* The remaining ones exist only for a named listener. */
	LISTENER_TLS,
	LISTENER_CERT,
	LISTENER_KEY,
	LISTENER_CLIENT_CA,
	LISTENER_USER,
	LISTENER_SETTING_CNT,
};

/* A listener includes the settings that it inherits, except for files. */
struct listener_policy {
	char name[PLACE_NAME_MAX + 1];		/* in upper case; "" for the common settings */
	const char *text[LISTENER_SETTING_CNT]; /* NULL if it is not set */
	unsigned methods;			/* bits by enum login_method */
	bool is_plaintext;
	enum principal_source source;
	struct principal_rules rules;
};

enum oidc_setting {
	OIDC_ISSUER,
	OIDC_AUDIENCE,
	OIDC_ALGORITHMS,
	OIDC_KEYS_URL,
	OIDC_CA_FILE,
	OIDC_USER_CLAIM,
	OIDC_USER_PREFIX,
	OIDC_CREATES_USERS,
	OIDC_GROUPS_CLAIM,
	OIDC_CLIENT_ID,
	OIDC_CLIENT_SECRET_FILE,
	OIDC_SCOPE,
	OIDC_AUDIENCE_CLAIM,
	OIDC_FALLBACK_CLAIM,
	OIDC_CLIENT_AUDIENCE,
	OIDC_ADMITS_ANYONE,
	/* The remaining ones can be repeated, and are not in policy.oidc. */
	OIDC_GROUP,
	OIDC_REQUIRED_CLAIM,
	OIDC_USER_MAPPING,
	OIDC_FALLBACK_MAPPING,
	OIDC_SETTING_CNT,
};

struct oidc_group {
	const char *name;
	uint32_t gid;
};

/* For each claim, a token needs one of the values. */
struct oidc_requirement {
	const char *claim, *value;
};

/* Zeroed, it is the policy without a file. Texts point into `file`. */
struct policy {
	char *file;			    /* owned */
	const char *oidc[OIDC_SETTING_CNT]; /* with defaults; NULL if there is no issuer */
	struct buf groups;		    /* struct oidc_group */
	struct buf requirements;	    /* struct oidc_requirement */
	struct buf mappings;		    /* see name_map.h; has the defaults */
	struct listener_policy common, listeners[LISTENERS_MAX];
	unsigned listener_cnt;
};

/* Fails with -EINVAL and a message, or with -ENOMEM. Call policy_fini() in any case. */
MUST_CHECK int policy_parse(struct policy *p, struct word text, char ret_message[SENTENCE_MAX]);
void policy_fini(struct policy *p);
/* Returns the common settings if the listener has none. */
const struct listener_policy *policy_of(const struct policy *p, const char *listener);
/* Whether a list that is separated by commas has this item. */
bool policy_list_has(const char *list, struct word item);
/* Whether the URL uses HTTPS, or HTTP on a loopback address. */
bool policy_is_safe_url(const char *url);

#endif
