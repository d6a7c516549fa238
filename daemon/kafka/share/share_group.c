#include "daemon/kafka/share/share_group.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* ---- Calls ---- */

struct share_call {
	struct table_link link; /* group_job.calls */
	struct list of_job;
	uint64_t key;
	struct request *request;
	struct completion done;
	int err; /* -EINPROGRESS until it is done */
	struct be_why why;
};

static void on_done(struct completion *done, int err, const struct be_why *why)
{
	struct share_call *call = CONTAINER_OF(done, struct share_call, done);

	PRE(call->err == -EINPROGRESS);
	call->err = err;
	if (why)
		call->why = *why;
	request_resume(call->request);
}

/* Finds the call with these arguments, or adds it with the result -EAGAIN, which means that it has
 * not started. Returns NULL if there is no memory. */
static struct share_call *get_call(struct group_job *j, const char *file, struct word text)
{
	uint64_t key = hash_xxh3(text.text, text.len) + hash_xxh3(file, strlen(file));
	struct share_call *call;

	TABLE_FOREACH(pos, &j->calls, (uint32_t)key)
		if (CONTAINER_OF(pos, struct share_call, link)->key == key)
			return CONTAINER_OF(pos, struct share_call, link);
	call = malloc(sizeof(*call));
	if (!call)
		return NULL;
	*call = (struct share_call){
		.key = key, .request = j->r, .done.done = on_done, .err = -EAGAIN
	};
	hash_table_add(&j->calls, &call->link, (uint32_t)key);
	list_put(&j->call_list, &call->of_job);
	return call;
}

void share_calls_free(struct group_job *j)
{
	LIST_FOREACH_SAFE(pos, tmp, &j->call_list)
		free(LIST_ENTRY(pos, struct share_call, of_job));
	list_init(&j->call_list);
	hash_table_fini(&j->calls);
}

const struct be_caller *share_caller(struct group_job *j)
{
	const struct identity *who = &j->r->who;

	if (j->known.tid)
		return &j->caller;
	if (identity_copy(who, &j->known.who))
		return NULL;
	/* The coordinator finds the user's groups through the registration. No member has its
	 * negative ID as a process ID. */
	caller_register(&j->known);
	j->caller = (struct be_caller){
		.uid = who->uid, .gid = who->gid, .pid = j->known.tid, .tgid = j->known.tid
	};
	return &j->caller;
}

/* Takes the result of an attempt to start the call. */
static int conclude(struct share_call *call, int result)
{
	call->err = request_count(call->request, result);
	if (result != -EAGAIN)
		return result;
	request_miss(call->request);
	return -EINPROGRESS;
}

int share_write(struct group_job *j, enum be_group_file file, struct word lines, struct be_why *why)
{
	struct share_call *call = get_call(j, file == BE_GROUP_SEEK ? "seek" : "ack", lines);
	int r;

	PRE(file == BE_GROUP_SEEK || file == BE_GROUP_ACK);
	if (!call || !share_caller(j))
		return -ENOMEM;
	r = call->err != -EAGAIN
		    ? call->err
		    : conclude(call, be_group_write(&j->r->read, j->r->host, j->group, file,
						    &j->caller, NULL, 0, lines.text, lines.len,
						    &call->done, &call->why));
	*why = call->why;
	return r;
}

/* Any broker can change the metadata. */
int share_configure(struct group_job *j, struct word lines, struct be_why *why)
{
	struct share_call *call = get_call(j, "config", lines);
	int r;

	if (!call || !share_caller(j))
		return -ENOMEM;
	r = call->err != -EAGAIN
		    ? call->err
		    : conclude(call, be_group_config(j->r->host, j->group, &j->caller, lines.text,
						     lines.len, &call->done, &call->why));
	*why = call->why;
	return r;
}

/* ---- Groups ---- */

bool share_may_see(const struct request *r, const struct be_group *g, struct be_why *why)
{
	return !g || !(host_check_client(r->host, &r->who, ACL_OBJECT(ACL_GROUP, g), ACL_DESCRIBE,
					 MAY_SEARCH, why) ||
		       host_check_client(r->host, &r->who, ACL_OBJECT(ACL_GROUP, g),
					 ACL_DESCRIBE_CONFIGS, MAY_READ, why));
}

void share_put_config(const struct host *host, const struct be_group *g, struct buf *out)
{
	const struct metadata *md = host_metadata(host);
	const struct metadata_group *stored = g ? metadata_find_group_id(md, g->id) : NULL;
	struct group_config config;

	if (!stored)
		return;
	group_config_merge(&stored->own, metadata_version(md), &config);
	group_config_print(&config, g->name, out);
}

int share_open(struct group_job *j, struct word id, enum acl_op op, unsigned want,
	       struct be_why *why)
{
	int error = id.len ? group_job_open(j, id, GROUP_TO_FIND) : ERROR_INVALID_GROUP_ID;

	if (error == ERROR_GROUP_ID_NOT_FOUND)
		snprintf(why->text, sizeof(why->text), "Group %s not found.", j->name);
	if (error)
		return error;
	return group_job_permits(j, j->group, op, want) && share_may_see(j->r, j->group, why)
		       ? ERROR_NONE
		       : ERROR_GROUP_AUTHORIZATION_FAILED;
}

int share_refuse_type(const struct group_job *j, struct be_why *why)
{
	return why_fail(why, ERROR_GROUP_ID_NOT_FOUND, "Group %s is not a share group.", j->name);
}

static int queue_error(struct group_job *j, int err, struct be_why *why)
{
	if (err == -EINPROGRESS)
		return group_job_wait(j);
	return err == -EBUSY ? share_refuse_type(j, why) : group_error(err);
}

int share_check_queue(struct group_job *j, struct be_why *why)
{
	if (j->group->is_queue)
		return ERROR_NONE;
	/* The item stayed here because the group was a queue. Only the coordinator knows more. */
	if (j->is_away)
		return ERROR_COORDINATOR_NOT_AVAILABLE;
	return coordinator_is_unused(j->group) ? ERROR_NONE : share_refuse_type(j, why);
}

int share_make_queue(struct group_job *j, struct be_why *why)
{
	struct buf config = { 0 };
	int error = share_check_queue(j, why), err;

	if (error || j->group->is_queue)
		return error;
	share_put_defaults(j->name, &config);
	/* If the change is done, another one has already made the group a consumer group again. */
	err = buf_err(&config) ?: share_configure(j, word_of_buf(&config), why) ?: -EBUSY;
	buf_fini(&config);
	return queue_error(j, err, why);
}

int share_create(struct group_job *j, int error, struct be_why *why)
{
	if (error == ERROR_GROUP_ID_NOT_FOUND) {
		*why->text = '\0';
		return group_job_create(j);
	}
	if (error || (j->group->is_queue && !j->has_begun))
		return error;
	j->has_begun = true;
	error = share_make_queue(j, why);
	if (error || word_is(j->id, j->name))
		return error;
	group_job_label(j, false, word_of(""));
	return ERROR_NONE;
}

void out_share_error(struct call *q, int error, const struct be_why *why)
{
	out_error(q, error);
	out_str(q, error && *why->text ? why->text : NULL);
}
