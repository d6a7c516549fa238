/* The request handlers of the HTTP API. programs/http/route.c maps paths to them. */
#ifndef TOPICFS_HTTP_CALLS_H
#define TOPICFS_HTTP_CALLS_H

#include "programs/http/request.h"

/* publish.c */
bool call_publish(struct request *q, struct answer *a);

/* producer.c */
bool call_producer_get(struct request *q, struct answer *a);
bool call_producer_write(struct request *q, struct answer *a);

/* consume.c */
bool call_consume(struct request *q, struct answer *a);

/* key.c */
bool call_key_value(struct request *q, struct answer *a);
bool call_key_put(struct request *q, struct answer *a);
bool call_key_delete(struct request *q, struct answer *a);
bool call_key_erase(struct request *q, struct answer *a);
bool call_key_consume(struct request *q, struct answer *a);
bool call_key_publish(struct request *q, struct answer *a);

/* values.c */
bool call_key_list(struct request *q, struct answer *a);
bool call_value_list(struct request *q, struct answer *a);

/* topic.c */
bool call_topic_list(struct request *q, struct answer *a);
bool call_topic_get(struct request *q, struct answer *a);
bool call_topic_make(struct request *q, struct answer *a);
bool call_topic_change(struct request *q, struct answer *a);
bool call_topic_delete(struct request *q, struct answer *a);
/* After a request about a topic has failed: makes the status final if the topic is a mirror. */
void topic_classify_error(struct request *q);
/* Gets the topic_instance if *instance is 0, and otherwise checks it. */
bool topic_bind_instance(struct request *q, uint64_t *instance);
/* Fails if the topic's name now belongs to another topic. */
bool topic_is_instance(struct request *q, uint64_t instance);
/* The same for the request's topic_instance, if it has one. */
bool topic_check_instance(struct request *q);

/* group.c */
bool call_group_list(struct request *q, struct answer *a);
bool call_group_get(struct request *q, struct answer *a);
bool call_topic_consumers(struct request *q, struct answer *a);
bool call_group_commit(struct request *q, struct answer *a);

/* group_change.c */
bool call_group_make(struct request *q, struct answer *a);
bool call_group_change(struct request *q, struct answer *a);
bool call_group_delete(struct request *q, struct answer *a);
bool call_group_seek(struct request *q, struct answer *a);

/* redrive.c */
bool call_redrive_get(struct request *q, struct answer *a);
bool call_redrive_start(struct request *q, struct answer *a);
bool call_redrive_cancel(struct request *q, struct answer *a);

/* queue/queue.c */
bool call_queue_receive(struct request *q, struct answer *a);
bool call_queue_ack(struct request *q, struct answer *a);

/* registry.c: reading schemas */
bool call_subject_list(struct request *q, struct answer *a);
bool call_version_list(struct request *q, struct answer *a);
bool call_version_get(struct request *q, struct answer *a);
bool call_version_text(struct request *q, struct answer *a);
bool call_schema_types(struct request *q, struct answer *a);
bool call_schema_get(struct request *q, struct answer *a);
bool call_schema_versions(struct request *q, struct answer *a);
bool call_schema_subjects(struct request *q, struct answer *a);
bool call_schema_text(struct request *q, struct answer *a);
bool call_schema_list(struct request *q, struct answer *a);
bool call_version_by_metadata(struct request *q, struct answer *a);
bool call_version_referrers(struct request *q, struct answer *a);
bool call_context_list(struct request *q, struct answer *a);

/* registry_change.c: registering, checking and deleting schemas */
bool call_schema_register(struct request *q, struct answer *a);
bool call_schema_find(struct request *q, struct answer *a);
bool call_schema_check(struct request *q, struct answer *a);
bool call_subject_delete(struct request *q, struct answer *a);
bool call_version_delete(struct request *q, struct answer *a);

/* registry_config.c: compatibility levels and modes */
bool call_mode_get(struct request *q, struct answer *a);
bool call_mode_put(struct request *q, struct answer *a);
bool call_mode_delete(struct request *q, struct answer *a);
bool call_compatibility_get(struct request *q, struct answer *a);
bool call_compatibility_put(struct request *q, struct answer *a);
bool call_compatibility_delete(struct request *q, struct answer *a);

/* operations.c */
bool call_reassign(struct request *q, struct answer *a);
bool call_transaction_list(struct request *q, struct answer *a);

/* trash/trash_calls.c */
bool call_trash_list(struct request *q, struct answer *a);
bool call_trash_restore(struct request *q, struct answer *a);
bool call_trash_purge(struct request *q, struct answer *a);
bool call_trash_purge_all(struct request *q, struct answer *a);

/* access/user_calls.c */
bool call_me(struct request *q, struct answer *a);
bool call_sign_in_get(struct request *q, struct answer *a);
bool call_sign_in(struct request *q, struct answer *a);
bool call_user_list(struct request *q, struct answer *a);
bool call_user_put(struct request *q, struct answer *a);
bool call_user_delete(struct request *q, struct answer *a);

/* access/acl_calls.c */
bool call_acl_list(struct request *q, struct answer *a);
bool call_acl_add(struct request *q, struct answer *a);
bool call_acl_delete(struct request *q, struct answer *a);

/* access/quota_calls.c */
bool call_quota_list(struct request *q, struct answer *a);
bool call_quota_put(struct request *q, struct answer *a);
bool call_quota_delete(struct request *q, struct answer *a);

/* links/link_calls.c */
bool call_link_list(struct request *q, struct answer *a);
bool call_link_get(struct request *q, struct answer *a);
bool call_link_status(struct request *q, struct answer *a);
bool call_link_make(struct request *q, struct answer *a);
bool call_link_change(struct request *q, struct answer *a);
bool call_link_delete(struct request *q, struct answer *a);

/* links/link_command.c */
bool call_link_command(struct request *q, struct answer *a);
bool call_link_report(struct request *q, struct answer *a);

/* settings.c */
bool call_link_setting_list(struct request *q, struct answer *a);
bool call_setting_list(struct request *q, struct answer *a);
/* Converts a body such as {"config":{"session.timeout.ms":600000}} to lines for a config file. */
bool settings_parse_change(struct request *q, struct buf *config);

/* files.c */
bool call_files(struct request *q, struct answer *a);
bool thin_clients_are_connected(void);

/* cluster.c */
bool call_cluster(struct request *q, struct answer *a);
bool call_controller(struct request *q, struct answer *a);
/* Ends the lines of a change with the request's if_revision, if it has one. Fails with q->refusal.
 */
bool cluster_put_condition(struct request *q, struct buf *lines);
bool call_backup(struct request *q, struct answer *a);
bool call_stats(struct request *q, struct answer *a);
bool call_operation_list(struct request *q, struct answer *a);
bool call_errors(struct request *q, struct answer *a);
bool call_metrics(struct request *q, struct answer *a);
bool call_problems(struct request *q, struct answer *a);
bool call_health(struct request *q, struct answer *a);
bool call_live(struct request *q, struct answer *a);
bool call_ready(struct request *q, struct answer *a);

#endif
