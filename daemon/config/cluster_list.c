#include "daemon/config/cluster_list.h"

#include "lib/base/limits.h"
#include "lib/net/address.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static_assert(sizeof((struct cluster_entry){ 0 }.address) > ADDRESS_NAME_MAX, "an address fits");

int cluster_list_next(const char **at, struct cluster_entry *ret, char ret_sentence[SENTENCE_MAX])
{
	const char *text = *at;
	size_t len = strcspn(text, ","), digit_cnt = strspn(text, "0123456789");
	unsigned long long node = digit_cnt < 16 ? strtoull(text, NULL, 10) : 0;

	if (!digit_cnt || text[digit_cnt] != '@' || node < 1 || node > INT32_MAX ||
	    !memchr(text, ':', len))
		return sentence_refuse(ret_sentence, "--cluster takes ID@HOST:PORT,..., not '%.*s'",
				       (int)MIN(len, 64U), text);
	if (len - digit_cnt - 1 > ADDRESS_NAME_MAX)
		return sentence_refuse(
			ret_sentence, "--cluster: the address of broker %llu exceeds %d characters",
			node, ADDRESS_NAME_MAX);
	ret->node = (uint32_t)node;
	snprintf(ret->address, sizeof(ret->address), "%.*s", (int)(len - digit_cnt - 1),
		 text + digit_cnt + 1);
	*at += len + (text[len] == ',');
	return 0;
}

int cluster_list_check(const char *list, uint32_t node, const char *listen,
		       char ret_sentence[SENTENCE_MAX])
{
	uint32_t seen[BROKERS_MAX], twin = 0;
	struct cluster_entry e = { 0 };
	bool has_self = false;
	unsigned cnt = 0;

	if (*list && !*listen)
		return sentence_refuse(
			ret_sentence,
			"--cluster requires --listen HOST:PORT, the address of this broker");
	for (const char *at = list; *at;) {
		int err = cluster_list_next(&at, &e, ret_sentence);

		if (err)
			return err;
		if (cnt == ARRAY_CNT(seen))
			return sentence_refuse(ret_sentence,
					       "--cluster names more than the limit of %u brokers",
					       BROKERS_MAX);
		for (unsigned i = 0; i < cnt; i++)
			if (seen[i] == e.node)
				return sentence_refuse(ret_sentence,
						       "--cluster names broker %u twice", e.node);
		seen[cnt++] = e.node;
		if (e.node != node && !strcmp(e.address, listen))
			twin = e.node;
		if (e.node == node && strcmp(e.address, listen) != 0)
			return sentence_refuse(ret_sentence,
					       "--cluster and --listen give different addresses "
					       "for this broker, %u",
					       node);
		has_self |= e.node == node;
	}
	if (*list && !has_self)
		return sentence_refuse(ret_sentence,
				       "--cluster does not name this broker, %u (--node)", node);
	if (twin)
		return sentence_refuse(
			ret_sentence,
			"--cluster gives broker %u the --listen address of this broker", twin);
	return 0;
}

int cluster_list_find_host(const char *list, const char *host, struct cluster_entry *ret,
			   char ret_sentence[SENTENCE_MAX])
{
	struct cluster_entry e = { 0 }, found = { 0 };
	size_t len = strcspn(host, ".");

	for (const char *at = list; *at;) {
		int err = cluster_list_next(&at, &e, ret_sentence);

		if (err)
			return err;
		if (strcspn(e.address, ".:") != len || strncasecmp(e.address, host, len) != 0)
			continue;
		if (found.node)
			return sentence_refuse(ret_sentence,
					       "--node hostname: brokers %u and %u in --cluster "
					       "both match the host name '%s'",
					       found.node, e.node, host);
		found = e;
	}
	if (!found.node)
		return sentence_refuse(
			ret_sentence,
			"--node hostname: no broker in --cluster has the host name '%s'", host);
	*ret = found;
	return 0;
}
