#include "programs/http/route.h"

#include "programs/http/calls.h"

#include <stdio.h>

#define API "/api/v1/"

static const struct route routes[] = {
	{ "POST", API "topics/*/messages", "encode partition expected_offset sync", false,
	  call_publish },
	{ "GET", API "topics/*/messages",
	  "partition offset from to filter timeout max_messages group_id client_id decode sequence "
	  "topic_instance pin end_id",
	  false, call_consume },
	{ "GET", API "topics/*/keys", "prefix prefix_hex cursor max_keys", false, call_key_list },
	{ "GET", API "topics/*/values", "prefix prefix_hex cursor max_messages from decode", false,
	  call_value_list },
	{ "GET", API "topics/*/keys/*/value", "decode", false, call_key_value },
	{ "PUT", API "topics/*/keys/*/value", "", false, call_key_put },
	{ "DELETE", API "topics/*/keys/*/value", "", false, call_key_delete },
	{ "DELETE", API "topics/*/keys/*/messages", "", false, call_key_erase },
	{ "POST", API "topics/*/keys/*/messages", "encode expected_offset sync", false,
	  call_key_publish },
	{ "GET", API "topics/*/keys/*/messages",
	  "offset from to filter timeout max_messages decode topic_instance pin end_id", false,
	  call_key_consume },
	{ "GET", API "topics/*/producers/*", "", false, call_producer_get },
	{ "PATCH", API "topics/*/producers/*", "sync", false, call_producer_write },
	{ "GET", API "topics/*/consumers", "", false, call_topic_consumers },
	{ "POST", API "topics/*/reassignments", "if_revision", false, call_reassign },
	{ "GET", API "topics/*/redrive", "", false, call_redrive_get },
	{ "POST", API "topics/*/redrive", "", false, call_redrive_start },
	{ "DELETE", API "topics/*/redrive", "", false, call_redrive_cancel },
	{ "GET", API "topic-settings", "", false, call_setting_list },
	{ "GET", API "topics", "check_access", false, call_topic_list },
	{ "POST", API "topics", "", false, call_topic_make },
	{ "GET", API "topics/*", "", false, call_topic_get },
	{ "PATCH", API "topics/*", "if_revision", false, call_topic_change },
	{ "DELETE", API "topics/*", "", false, call_topic_delete },
	{ "GET", API "consumer-groups", "", false, call_group_list },
	{ "GET", API "consumer-groups/*", "", false, call_group_get },
	{ "PATCH", API "consumer-groups/*", "", false, call_group_change },
	{ "DELETE", API "consumer-groups/*", "", false, call_group_delete },
	{ "POST", API "consumer-groups/*/offsets", "", false, call_group_commit },
	{ "POST", API "consumer-groups", "", false, call_group_make },
	{ "POST", API "consumer-groups/*/seek", "", false, call_group_seek },
	{ "POST", API "consumer-groups/*/receive", "decode", false, call_queue_receive },
	{ "POST", API "consumer-groups/*/ack", "", false, call_queue_ack },
	{ "GET", API "files", "", false, call_files },
	{ "GET", API "link-settings", "", false, call_link_setting_list },
	{ "GET", API "links", "", false, call_link_list },
	{ "POST", API "links", "", false, call_link_make },
	{ "GET", API "links/*", "", false, call_link_get },
	{ "PATCH", API "links/*", "if_revision", false, call_link_change },
	{ "DELETE", API "links/*", "", false, call_link_delete },
	{ "GET", API "links/*/status", "topic", false, call_link_status },
	{ "GET", API "links/*/report", "", false, call_link_report },
	{ "POST", API "links/*/commands", "", false, call_link_command },
	{ "GET", API "cluster", "", false, call_cluster },
	{ "GET", API "cluster/controller", "", false, call_controller },
	{ "GET", API "cluster/stats", "", false, call_stats },
	{ "GET", API "cluster/backup", "", false, call_backup },
	{ "GET", API "cluster/operations", "", false, call_operation_list },
	{ "GET", API "transactions", "", false, call_transaction_list },
	{ "GET", API "trash", "", false, call_trash_list },
	{ "DELETE", API "trash", "", false, call_trash_purge_all },
	{ "DELETE", API "trash/*/*", "", false, call_trash_purge },
	{ "POST", API "trash/*/*/restore", "", false, call_trash_restore },
	{ "GET", API "health", "", false, call_problems },
	{ "GET", API "errors", "max_errors", false, call_errors },
	{ "GET", API "me", "", false, call_me },
	{ "GET", API "users", "", false, call_user_list },
	{ "POST", API "users", "if_revision", false, call_user_put },
	{ "POST", API "users/delete", "if_revision", false, call_user_delete },
	{ "GET", API "acls", "", false, call_acl_list },
	{ "POST", API "acls", "if_revision", false, call_acl_add },
	{ "POST", API "acls/delete", "if_revision", false, call_acl_delete },
	{ "GET", API "quotas", "", false, call_quota_list },
	{ "POST", API "quotas", "if_revision", false, call_quota_put },
	{ "POST", API "quotas/delete", "if_revision", false, call_quota_delete },
	/* The schema registry API. Its clients send many different query parameters. */
	{ "GET", "/subjects", "*", false, call_subject_list },
	{ "POST", "/subjects/*", "*", false, call_schema_find },
	{ "DELETE", "/subjects/*", "*", false, call_subject_delete },
	{ "GET", "/subjects/*/metadata", "*", false, call_version_by_metadata },
	{ "GET", "/subjects/*/versions", "*", false, call_version_list },
	{ "POST", "/subjects/*/versions", "*", false, call_schema_register },
	{ "GET", "/subjects/*/versions/*", "*", false, call_version_get },
	{ "DELETE", "/subjects/*/versions/*", "*", false, call_version_delete },
	{ "GET", "/subjects/*/versions/*/schema", "*", false, call_version_text },
	{ "GET", "/subjects/*/versions/*/referencedby", "*", false, call_version_referrers },
	{ "GET", "/schemas", "*", false, call_schema_list },
	{ "GET", "/schemas/types", "*", false, call_schema_types },
	{ "GET", "/schemas/ids/*", "*", false, call_schema_get },
	{ "GET", "/schemas/ids/*/schema", "*", false, call_schema_text },
	{ "GET", "/schemas/ids/*/subjects", "*", false, call_schema_subjects },
	{ "GET", "/schemas/ids/*/versions", "*", false, call_schema_versions },
	{ "POST", "/compatibility/subjects/*/versions", "*", false, call_schema_check },
	{ "POST", "/compatibility/subjects/*/versions/*", "*", false, call_schema_check },
	{ "GET", "/config", "*", false, call_compatibility_get },
	{ "PUT", "/config", "*", false, call_compatibility_put },
	{ "DELETE", "/config", "*", false, call_compatibility_delete },
	{ "GET", "/config/*", "*", false, call_compatibility_get },
	{ "PUT", "/config/*", "*", false, call_compatibility_put },
	{ "DELETE", "/config/*", "*", false, call_compatibility_delete },
	{ "GET", "/mode", "*", false, call_mode_get },
	{ "PUT", "/mode", "*", false, call_mode_put },
	{ "GET", "/mode/*", "*", false, call_mode_get },
	{ "PUT", "/mode/*", "*", false, call_mode_put },
	{ "DELETE", "/mode/*", "*", false, call_mode_delete },
	{ "GET", "/contexts", "*", false, call_context_list },
	{ "GET", "/metrics", "", false, call_metrics },
	{ "GET", API "sign-in", "", true, call_sign_in_get },
	{ "POST", API "sign-in", "", true, call_sign_in },
	{ "GET", "/healthz", "", true, call_health },
	{ "GET", "/livez", "", true, call_live },
	{ "GET", "/readyz", "", true, call_ready },
};

bool route_has_key(const char *path)
{
	const size_t len = strlen(API "topics/");

	return !strncmp(path, API "topics/", len) &&
	       !strncmp(strchrnul(path + len, '/'), "/keys/", strlen("/keys/"));
}

/* Whether path matches the pattern. Copies the names that match '*' to ret. */
static bool is_path(const char *pattern, const char *path, struct route_names *ret)
{
	const bool has_key = route_has_key(pattern);

	for (unsigned i = 0;; i++) {
		size_t head = strcspn(pattern, "*"), len;

		if (strncmp(pattern, path, head) || (!pattern[head] && path[head]))
			return false;
		if (!pattern[head])
			return true;
		ASSERT(i < ARRAY_CNT(ret->v));
		pattern += head + 1;
		path += head;
		len = strcspn(path, "/");
		if (has_key && i == 1) {
			ret->key = (struct word){ path, len };
			path += len;
			continue;
		}
		/* The name becomes a path component, so reject "." and "..". */
		if (!len || len > ROUTE_NAME_MAX || (len <= 2 && strspn(path, ".") == len))
			return false;
		snprintf(ret->v[i], sizeof(ret->v[i]), "%.*s", (int)len, path);
		path += len;
	}
}

const struct route *route_find(const char *method, const char *path, struct route_names *ret_names,
			       char ret_allow[64], struct refusal *r)
{
	const char *wanted = strcmp(method, "HEAD") ? method : "GET";

	*ret_names = (struct route_names){ 0 };
	*ret_allow = 0;
	for (size_t i = 0; i < ARRAY_CNT(routes); i++) {
		size_t len = strlen(ret_allow);

		if (!is_path(routes[i].path, path, ret_names))
			continue;
		if (!strcmp(routes[i].method, wanted))
			return &routes[i];
		snprintf(ret_allow + len, 64 - len, "%s%s", len ? ", " : "", routes[i].method);
	}
	if (*ret_allow)
		refuse_http(r, 405, "%.200s allows %s, not %.20s", path, ret_allow, method);
	else
		refuse_http(r, 404, "no such endpoint: %.200s; see " API "openapi.json", path);
	/* Registry clients display an error only if it has a code. */
	if (strncmp(path, API, strlen(API)) != 0)
		r->code = (unsigned)r->status;
	return NULL;
}

bool route_takes(const struct route *route, const char *arg)
{
	const char *at = strstr(route->args, arg);
	size_t len = strlen(arg);

	if (!strcmp(route->args, "*"))
		return true;
	for (; len && at; at = strstr(at + 1, arg))
		if ((at == route->args || at[-1] == ' ') && (!at[len] || at[len] == ' '))
			return true;
	return false;
}
