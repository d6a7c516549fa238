#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/utsname.h>
#include <unistd.h>

#include <cmocka.h>

#include "daemon/config/options.h"

#define PARSE(line, ...) parse(line, (char *[]){ __VA_ARGS__, NULL })

static struct options options;
static const struct broker_options *const broker = &options.broker;
static char errors[1024];

/* Parses the words of the line with these variables as the whole environment. */
static void parse(const char *line, char **variables)
{
	static char copy[256];
	char *argv[16] = { "topicfs" }, *rest = copy, **saved = environ;
	FILE *err = fmemopen(errors, sizeof(errors), "w");
	int argc = 1;

	*errors = '\0';
	snprintf(copy, sizeof(copy), "%s", line);
	while (rest)
		argv[argc++] = strsep(&rest, " ");
	environ = variables;
	options_parse(argc, argv, NULL, stdout, err, &options);
	environ = saved;
	assert_int_equal(fclose(err), 0);
}

static void assert_parsed(enum command command)
{
	assert_string_equal(errors, "");
	assert_int_equal(options.command, command);
}

static void assert_reported(enum command command, const char *text)
{
	if (!strstr(errors, text))
		assert_string_equal(errors, text);
	assert_int_equal(options.command, command);
}

static void test_variables_need_the_option(void **state)
{
	PARSE("broker --data d", "TOPICFS_MOUNT=m", "TOPICFS_SOCKET=1", "TOPICFS_SET_WRONG=1");
	assert_parsed(COMMAND_BROKER);
	assert_null(broker->mount);
	assert_null(broker->socket);
}

static void test_variables_give_options_and_settings(void **state)
{
	PARSE("broker --from-env", "TOPICFS_DATA=a, b", "TOPICFS_LOG_LEVEL=warn", "TOPICFS_NODE=7",
	      "TOPICFS_HTTP=default", "TOPICFS_ANONYMOUS=True", "TOPICFS_SET_NUM_PARTITIONS=3",
	      "TOPICFS_MOUNT=", "TOPICFS_SET_IO_THREADS=", "TOPICFS_HELP=");
	assert_parsed(COMMAND_BROKER);
	assert_string_equal(broker->data, "a, b");
	assert_int_equal(broker->log_level, LOG_WARN);
	assert_int_equal(broker->node, 7);
	assert_true(broker->is_anonymous);
	assert_int_equal(broker->config.num_partitions, 3);
	assert_null(broker->mount);

	PARSE("mount --from-env", "TOPICFS_MOUNT=m", "TOPICFS_BOOTSTRAP=a:1,b:2", "TOPICFS_DATA=d");
	assert_parsed(COMMAND_MOUNT);
	assert_string_equal(broker->bootstrap, "a:1,b:2");
	assert_null(broker->data);
}

static void test_an_optional_setting_may_be_unknown_or_overridden(void **state)
{
	PARSE("broker --data d --from-env", "TOPICFS_SET_NUM_PARTITIONS=3",
	      "TOPICFS_OPTIONAL_NUM_PARTITIONS=2", "TOPICFS_OPTIONAL_LEADER_REBALANCE_DELAY_MS=9");
	assert_parsed(COMMAND_BROKER);
	assert_int_equal(broker->config.num_partitions, 3);
	assert_int_equal(broker->config.leader_delay_ms, 9);

	PARSE("broker --data d --from-env", "TOPICFS_OPTIONAL_FUTURE=1");
	assert_reported(COMMAND_BROKER, "ignoring the unknown variable TOPICFS_OPTIONAL_FUTURE");
}

static void test_the_command_line_overrides_variables_and_they_override_the_file(void **state)
{
	static const char text[] = "num.partitions=2\nio.threads=2\nlog.roll.hours=2\n";
	char path[] = "/tmp/topicfs-environment-XXXXXX", line[256];
	int fd = mkstemp(path);

	assert_int_equal(write(fd, text, strlen(text)), strlen(text));
	assert_int_equal(close(fd), 0);
	snprintf(line, sizeof(line), "broker --data d --set io.threads=4 --from-env --config %s",
		 path);
	PARSE(line, "TOPICFS_DATA=e", "TOPICFS_SET_IO_THREADS=3", "TOPICFS_SET_LOG_ROLL_HOURS=3");
	unlink(path);
	assert_parsed(COMMAND_BROKER);
	assert_string_equal(broker->data, "d");
	assert_int_equal(broker->config.num_partitions, 2);
	assert_int_equal(broker->config.roll_hours, 3);
	assert_int_equal(broker->config.io_threads, 4);
}

static void test_errors_name_the_variable(void **state)
{
	static const char line[] = "broker --from-env --data d";

	PARSE(line, "TOPICFS_SET_NUM_PARTITONS=3");
	assert_reported(COMMAND_NONE, "TOPICFS_SET_NUM_PARTITONS: unknown setting "
				      "\"num.partitons\" (did you mean \"num.partitions\"?)");
	PARSE(line, "TOPICFS_SET_NUM_PARTITIONS=3\nio.threads=2");
	assert_reported(COMMAND_NONE, "TOPICFS_SET_NUM_PARTITIONS: ");
	PARSE(line, "TOPICFS_NODE=x");
	assert_reported(COMMAND_NONE, "TOPICFS_NODE: --node takes a number");
	PARSE(line, "TOPICFS_ANONYMOUS=no");
	assert_reported(COMMAND_NONE, "TOPICFS_ANONYMOUS: expected true or false, not 'no'");
	assert_int_equal(options.status, EXIT_USAGE);
}

static void test_unrelated_variables_do_not_stop_a_start(void **state)
{
	static const char line[] = "broker --from-env --data d";

	PARSE(line, "TOPICFS_PORT=tcp://10.96.0.7:9092", "TOPICFS_KAFKA_SERVICE_HOST=10.96.0.7",
	      "TOPICFS_HTTP_PORT_8080_TCP_ADDR=10.96.0.7", "TOPICFS_SET_SERVICE_PORT=1",
	      "TOPICFS_SERVICE_PORT_KAFKA=9092", "TOPICFS_REFUSE=splice", "DATA=e");
	assert_parsed(COMMAND_BROKER);
	PARSE(line, "TOPICFS_SEED=1");
	assert_reported(COMMAND_BROKER, "ignoring the unknown variable TOPICFS_SEED\n");
	PARSE(line, "TOPICFS_CLUSTR=1");
	assert_reported(COMMAND_BROKER, "TOPICFS_CLUSTR; did you mean TOPICFS_CLUSTER?\n");
	PARSE(line, "TOPICFS_IO_THREADS=1");
	assert_reported(COMMAND_BROKER, "; did you mean TOPICFS_SET_IO_THREADS?\n");
}

static void test_the_host_name_selects_a_cluster_entry(void **state)
{
	static const char list[] = "1@kafka-1.example:1,11@kafka-10.example:1,7@Kafka-0:2";
	char sentence[SENTENCE_MAX];
	struct cluster_entry e;

	assert_int_equal(cluster_list_find_host(list, "kafka-10", &e, sentence), 0);
	assert_int_equal(e.node, 11);
	assert_string_equal(e.address, "kafka-10.example:1");
	assert_int_equal(cluster_list_find_host(list, "kafka-0.other", &e, sentence), 0);
	assert_int_equal(e.node, 7);
	assert_true(cluster_list_find_host(list, "kafka", &e, sentence) < 0);
	assert_string_equal(sentence,
			    "--node hostname: no broker in --cluster has the host name 'kafka'");
	assert_true(cluster_list_find_host("1@a.x:1,2@a.y:1", "a", &e, sentence) < 0);
	assert_non_null(strstr(sentence, "brokers 1 and 2"));
}

static void test_node_hostname_sets_the_node_and_its_address(void **state)
{
	struct utsname system;
	char cluster[256];

	assert_int_equal(uname(&system), 0);
	snprintf(cluster, sizeof(cluster), "TOPICFS_CLUSTER=1@x%s:1,5@%s:2", system.nodename,
		 system.nodename);
	PARSE("broker --from-env --data d", "TOPICFS_NODE=hostname", cluster);
	assert_parsed(COMMAND_BROKER);
	assert_int_equal(broker->node, 5);
	assert_string_equal(broker->listen, strrchr(cluster, '@') + 1);
	PARSE("broker --from-env --data d", "TOPICFS_NODE=hostname");
	assert_reported(COMMAND_NONE, "no broker in --cluster has the host name");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_variables_need_the_option),
		cmocka_unit_test(test_variables_give_options_and_settings),
		cmocka_unit_test(test_an_optional_setting_may_be_unknown_or_overridden),
		cmocka_unit_test(
			test_the_command_line_overrides_variables_and_they_override_the_file),
		cmocka_unit_test(test_errors_name_the_variable),
		cmocka_unit_test(test_unrelated_variables_do_not_stop_a_start),
		cmocka_unit_test(test_the_host_name_selects_a_cluster_entry),
		cmocka_unit_test(test_node_hostname_sets_the_node_and_its_address),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
