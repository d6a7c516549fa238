/* The file of --security, then after a byte 1 a name to map and a token. No token is signed. */
#include "programs/security/jwt.h"
#include "tests/lib/fixtures/fuzz.h"

#include <stdlib.h>

/* The text has two values on separate lines. They get the same name only if they are equal. */
static void check_mapping(const struct policy *policy, struct word text)
{
	char *copy = strndup(text.text, text.len), *second = copy, *first = strsep(&second, "\n");
	char one[NAME_MAP_SIZE], two[NAME_MAP_SIZE];

	if (second && !name_map_apply(&policy->mappings, false, first, one)) {
		if (!name_map_apply(&policy->mappings, false, second, two))
			CHECK(!strcmp(one, two) == !strcmp(first, second));
		if (!name_map_apply(&policy->mappings, true, second, two))
			CHECK(strcmp(one, two) != 0);
	}
	free(copy);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	const uint8_t *mark = len ? memchr(data, 1, len) : NULL;
	struct word file = { (const char *)data, mark ? (size_t)(mark - data) : len };
	struct word rest =
		mark ? (struct word){ (const char *)mark + 1, len - file.len - 1 } : word_of("");
	char why[SENTENCE_MAX], name[ACCESS_USER_NAME_MAX + 1];
	struct policy policy = { 0 };
	struct jwt_identity who;

	if (!policy_parse(&policy, file, why)) {
		if (principal_map(&policy.common.rules, rest, word_of("anna"), name))
			CHECK(strlen(name) && !strpbrk(name, " \n=:"));
		check_mapping(&policy, rest);
		if (policy.oidc[OIDC_ISSUER])
			CHECK(jwt_verify(&policy, NULL, rest, 0, &who, why) < 0);
	}
	policy_fini(&policy);
	return 0;
}
