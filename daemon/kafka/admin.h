/* The handlers of the requests that administer topics, settings and replicas. */
#ifndef TOPICFS_DAEMON_KAFKA_ADMIN_H
#define TOPICFS_DAEMON_KAFKA_ADMIN_H

#include "daemon/kafka/request.h"

/* admin_acls.c: the second handles CreateAcls and DeleteAcls. */
request_step admin_describe_acls, admin_change_acls;
/* admin_topics.c */
request_step admin_create_topics, admin_delete_topics, admin_create_partitions;
/* admin_alter.c: AlterConfigs, and what remains of IncrementalAlterConfigs after its groups. The
 * response must have the start of its array by then. */
request_step admin_alter_configs, admin_alter_others;
/* admin_control.c */
request_step admin_delete_records, admin_unregister_broker;
/* admin_describe.c */
request_step admin_describe_configs, admin_list_config_resources;
/* admin_features.c */
request_step admin_update_features;
/* admin_quotas.c */
request_step admin_describe_quotas, admin_alter_quotas;
/* admin_users.c */
request_step admin_describe_users, admin_alter_users;
/* admin_replicas.c */
request_step admin_elect_leaders, admin_reassign, admin_list_reassignments;

#endif
