#include "fusefs/view_lookup.h"

#include "fusefs/keys/key_dir.h"
#include "lib/record/key_path.h"

#include <errno.h>

void view_lookup_refuse_invalid(struct fs_req *req, const struct where *dir, const char *name)
{
	const char *position = strchr(name, '@') + 1;
	size_t len = strlen(position);

	if (strchr(position, '=')) {
		fs_refuse(req, -ENOENT, dir, name,
			  "invalid position or option after @; expected POSITION,wait=DURATION, as "
			  "in all@latest,wait=30s.json, or POSITION,topic_instance= and the 16 "
			  "digits "
			  "from status; a range has no wait=");
		return;
	}
	view_cut_format(position, &len);
	fs_refuse(req, -ENOENT, dir, name,
		  "invalid position \"%.*s\" after @; expected " POSITION_FORM
		  "; an offset cannot be used with all",
		  (int)MIN(len, (size_t)64), position);
}

static uint64_t topic_instance_of(struct be_topic *t)
{
	return node_ino(&(struct where){ .kind = NODE_TOPIC, .topic = t });
}

bool view_lookup_refuses_instance(struct fs_req *req, const struct where *dir, const char *name)
{
	bool has_records =
		dir->kind == NODE_TOPIC || (dir->key && !dir->key->is_partial) ||
		(dir->key && dir->key->is_prefix && key_path_is_values(name, strlen(name)));
	uint64_t instance;

	if (!has_records || !view_topic_instance(name, &instance) || where_is_gone(dir) ||
	    instance == topic_instance_of(dir->topic))
		return false;
	if (parts_are_rejoining(req->fs->parts))
		fs_refuse(req, -EHOSTUNREACH, dir, name,
			  "the broker has not rejoined the quorum, so it does not know the current "
			  "topic_instance");
	else
		fs_refuse(req, -ESTALE, dir, name,
			  "the topic was deleted and created again: read it from its start, with "
			  "topic_instance=%016llx",
			  (unsigned long long)topic_instance_of(dir->topic));
	return true;
}
