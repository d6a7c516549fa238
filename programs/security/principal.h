/* Kafka's ssl.principal.mapping.rules, which turn a name in a certificate into a user name. */
#ifndef TOPICFS_GATEWAY_SECURITY_PRINCIPAL_H
#define TOPICFS_GATEWAY_SECURITY_PRINCIPAL_H

#include "programs/security/rewrite.h"
#include "raft/metadata/access/user_change.h"

#define PRINCIPAL_RULES_MAX 64U

enum principal_source { PRINCIPAL_SUBJECT, PRINCIPAL_URI, PRINCIPAL_DNS, PRINCIPAL_EMAIL };

/* Zeroed, it has no rules. */
struct principal_rules {
	struct principal_rule {
		struct rewrite *rewrite; /* owned; NULL for DEFAULT */
		char letter_case;	 /* 'L', 'U' or 0 */
	} v[PRINCIPAL_RULES_MAX];
	unsigned cnt;
};

/* Fails with -EINVAL and a message, or with -ENOMEM. Call principal_rules_fini() in any case. */
MUST_CHECK int principal_rules_parse(struct word text, struct principal_rules *ret,
				     char ret_message[SENTENCE_MAX]);
void principal_rules_fini(struct principal_rules *rules);
/* Applies the first rule that matches the text. DEFAULT, which is also the rule if there are none,
 * gives `fallback`. Returns whether the result is a valid user name. */
bool principal_map(const struct principal_rules *rules, struct word text, struct word fallback,
		   char ret_name[ACCESS_USER_NAME_MAX + 1]);

#endif
