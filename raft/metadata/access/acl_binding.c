/* Converts an ACL of Kafka's protocol to a rule. */
#include "raft/metadata/access/acls.h"

static bool copy_text(struct word w, char *ret, size_t size)
{
	if (!w.text || w.len >= size || memchr(w.text, 0, w.len))
		return false;
	memcpy(ret, w.text, w.len);
	ret[w.len] = '\0';
	return true;
}

int acl_from_binding(const struct acl_binding *b, struct acl_rule *ret,
		     char ret_message[SENTENCE_MAX])
{
	*ret = (struct acl_rule){ .is_deny = b->permission == PERMISSION_DENY,
				  .is_prefix = b->pattern == PATTERN_PREFIXED,
				  .type = b->type == ACL_SUBJECT ? ACL_NONE
								 : (enum acl_resource)b->type,
				  .op = (enum acl_op)b->op };
	if ((!ret->is_deny && b->permission != PERMISSION_ALLOW) ||
	    (!ret->is_prefix && b->pattern != PATTERN_LITERAL))
		return sentence_refuse(ret_message,
				       "a rule must allow or deny, and be literal or prefixed");
	if (!word_is(b->host, "*"))
		return sentence_refuse(ret_message,
				       "topicfs does not support rules for single hosts; use *");
	if (!copy_text(b->name, ret->name, sizeof(ret->name)) ||
	    !copy_text(b->principal, ret->principal, sizeof(ret->principal)))
		return sentence_refuse(ret_message,
				       "a name is text of at most %d bytes, and a principal of %u",
				       TOPIC_NAME_MAX, ACL_PRINCIPAL_MAX);
	return acl_check(ret, ret_message);
}
