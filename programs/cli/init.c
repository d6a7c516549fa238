/* `topicfs init`: turns hosts into node IDs and ports, and prints the next steps. */
#include "lib/base/word_parse.h"
#include "programs/cli/commands.h"
#include "programs/cli/init_hosts.h"
#include "shared/client/secret_file.h"

#include <stdlib.h>

/* Parses HOST:PORT. Equal hosts get the same spelling. */
static bool parse_address(const char *text, struct init_broker *ret)
{
	struct address_name name;
	struct address a;

	if (!address_parse(text, &a)) {
		address_print(&a, ret->host);
		*strrchr(ret->host, ':') = 0;
		ret->port = address_port(&a);
		ret->is_loopback = address_is_loopback(&a);
		return !address_is_any(&a);
	}
	if (address_name_parse(text, &name))
		return false;
	/* A certificate's name has no final dot. */
	snprintf(ret->host, sizeof(ret->host), "%.*s", (int)word_trim(word_of(name.host), ".").len,
		 name.host);
	ret->port = name.port;
	ret->has_name = true;
	return true;
}

static int append(struct init_plan *plan, const struct init_broker *b,
		  char ret_message[SENTENCE_MAX])
{
	if (plan->cnt == BROKERS_MAX)
		return sentence_refuse(ret_message, "a cluster has at most %u brokers",
				       BROKERS_MAX);
	plan->brokers[plan->cnt++] = *b;
	return 0;
}

static int take_old_broker(struct init_plan *plan, struct word line, char ret_message[SENTENCE_MAX])
{
	char text[2 * ADDRESS_NAME_MAX];
	struct init_broker b = { 0 };
	struct cluster_entry e;
	const char *at = text;

	snprintf(text, sizeof(text), "%.*s", (int)line.len, line.text);
	if (cluster_list_next(&at, &e, ret_message) || *at || !parse_address(e.address, &b))
		return sentence_refuse(ret_message,
				       INIT_LIST ": expected ID@HOST:PORT, not '%.100s'", text);
	b.node = e.node;
	b.place = b.port - INIT_BROKER_PORT;
	for (unsigned i = 0; i < plan->cnt; i++)
		if (plan->brokers[i].node == b.node)
			return sentence_refuse(ret_message, INIT_LIST " lists broker %u twice",
					       b.node);
	return append(plan, &b, ret_message);
}

static int read_old_brokers(struct init_plan *plan, char ret_message[SENTENCE_MAX])
{
	struct buf file = { 0 };
	int r = secret_file_read(INIT_LIST, &file);

	if (r)
		sentence_refuse(ret_message,
				"cannot read " INIT_LIST ": %s; run this in the directory that "
				"has the cluster's " INIT_ADMIN,
				strerror(-r));
	for (struct word rest = word_skip_bom(word_of_buf(&file)); !r && rest.len;) {
		struct word line = word_trim(word_take_item(&rest, '\n'), WORD_SPACES);

		if (line.len && *line.text != '#')
			r = take_old_broker(plan, line, ret_message);
	}
	buf_fini(&file);
	plan->old_cnt = plan->cnt;
	return r || plan->cnt ? r : sentence_refuse(ret_message, INIT_LIST " lists no broker");
}

static int take_host(struct init_plan *plan, const char *host, char ret_message[SENTENCE_MAX])
{
	bool is_bare_ipv6 = *host != '[' && strchr(host, ':');
	struct init_broker b = { .node = 1, .is_chosen = true };
	char text[2 * ADDRESS_NAME_MAX];

	snprintf(text, sizeof(text), is_bare_ipv6 ? "[%s]:%u" : "%s:%u", host, INIT_BROKER_PORT);
	if (!parse_address(text, &b))
		return sentence_refuse(ret_message,
				       "invalid host '%.100s': expected the IP address or the name "
				       "of one machine, without a port",
				       host);
	for (struct init_broker *o = plan->brokers; o < plan->brokers + plan->cnt; o++) {
		if (o->is_loopback != b.is_loopback)
			return sentence_refuse(ret_message,
					       "%s and %s cannot reach each other, because only "
					       "one of them is a loopback address",
					       o->host, b.host);
		b.node = MAX(b.node, o->node + 1);
		if (init_is_same_machine(o, &b))
			b.port = MAX(b.port, o->port + 1);
	}
	b.place = b.port - INIT_BROKER_PORT;
	if (b.place >= INIT_BROKERS_PER_HOST || b.node > INT32_MAX)
		return sentence_refuse(ret_message, "no port or node ID is left for %s", b.host);
	return append(plan, &b, ret_message);
}

static int take_node(struct init_plan *plan, const char *text, char ret_message[SENTENCE_MAX])
{
	uint64_t node = 0;

	word_parse_uint(word_of(text), INT32_MAX, &node);
	for (struct init_broker *b = plan->brokers; b < plan->brokers + plan->cnt; b++) {
		if (b->node != node)
			continue;
		if (plan->mode == INIT_REPLACE && b->place >= INIT_BROKERS_PER_HOST)
			return sentence_refuse(
				ret_message,
				INIT_LIST ": topicfs init has not chosen the port %u; restore the "
					  "original port there, and change it in the new options",
				b->port);
		b->is_chosen = true;
		return 0;
	}
	return sentence_refuse(ret_message, INIT_LIST " has no broker with the node ID '%.100s'",
			       text);
}

static void print_renewal(const struct init_plan *plan)
{
	puts("Copy the files into each broker's directory. No restart is needed:");
	for (const struct init_broker *b = plan->brokers; b < plan->brokers + plan->cnt; b++)
		if (b->is_chosen)
			printf("  scp -r " INIT_RENEWED "/%u/* %s:%u/\n", b->node, b->host,
			       b->node);
	puts("Then delete the directory " INIT_RENEWED ", because it has the brokers' keys.");
}

static void print_steps(const struct init_plan *plan)
{
	const struct init_broker *end = plan->brokers + plan->cnt;
	bool has_survivor = false;

	for (const struct init_broker *b = plan->brokers; b < end; b++)
		has_survivor |= !b->is_chosen;
	if (plan->mode == INIT_REPLACE)
		printf("First %s, and repeat any edits of options.\n",
		       has_survivor
			       ? "replace each new broker.conf with that of a surviving broker"
			       : "put remote.storage.url and your settings into each broker.conf");
	puts("Copy each numbered directory to its host, and start the broker there:");
	for (const struct init_broker *b = plan->brokers; b < end; b++)
		if (b->is_chosen)
			printf("  topicfs broker --dir %u    # %s, ports %u (brokers), %u (HTTPS), "
			       "%u (Kafka)\n",
			       b->node, b->host, b->port, INIT_HTTP_PORT + b->place,
			       INIT_KAFKA_PORT + b->place);
	if (plan->mode == INIT_NEW)
		puts("Keep the directory " INIT_ADMIN " secret. To check the cluster:\n"
		     "  . " INIT_ADMIN "/env && topicfs health --print-ok");
	if (plan->mode != INIT_ADD)
		return;
	puts("Then admit it to the cluster:\n  . " INIT_ADMIN "/env");
	for (const struct init_broker *b = plan->brokers + plan->old_cnt; b < end; b++)
		printf("  echo 'add %u@%s:%u' | topicfs file write cluster/control\n", b->node,
		       b->host, b->port);
}

int cmd_init(int argc, char **argv)
{
	static const char *const options[] = { [INIT_ADD] = "--add",
					       [INIT_REPLACE] = "--replace",
					       [INIT_RENEW] = "--renew" };
	static struct init_plan plan;
	char message[SENTENCE_MAX];
	int option_cnt = 0, r;

	for (int i = 1; i < argc; i++) {
		option_cnt += *argv[i] == '-';
		for (enum init_mode m = INIT_ADD; m <= INIT_RENEW; m++)
			plan.mode = strcmp(argv[i], options[m]) ? plan.mode : m;
	}
	if (option_cnt != (plan.mode != INIT_NEW) ||
	    (argc - option_cnt < 2 && plan.mode != INIT_RENEW)) {
		fputs("Usage: topicfs init [--add] HOST...|--replace ID...|--renew [ID]...\n"
		      "Try 'topicfs init --help'.\n",
		      stderr);
		return EXIT_USAGE;
	}
	r = plan.mode == INIT_NEW ? 0 : read_old_brokers(&plan, message);
	for (unsigned i = 0; i < plan.cnt; i++)
		plan.brokers[i].is_chosen = argc == 2;
	for (int i = 1; !r && i < argc; i++)
		if (*argv[i] != '-')
			r = (plan.mode >= INIT_REPLACE ? take_node : take_host)(&plan, argv[i],
										message);
	r = r ?: init_write(&plan, message);
	if (r) {
		fprintf(stderr, "topicfs init: %s\n", message);
		return EXIT_FAILURE;
	}
	if (plan.mode == INIT_RENEW)
		print_renewal(&plan);
	else
		print_steps(&plan);
	return EXIT_SUCCESS;
}
