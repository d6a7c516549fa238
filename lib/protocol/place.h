/*
 * A gateway's *place* is the HOST:PORT that it advertises, and identifies it to other gateways.
 *
 * A gateway with named listeners also has a *list* of their addresses, in the syntax of Kafka's
 * advertised.listeners: "INTERNAL://broker1:9092,HOST://localhost:19092".
 */
#ifndef TOPICFS_PROTOCOL_PLACE_H
#define TOPICFS_PROTOCOL_PLACE_H

#include "lib/base/word.h"

#include <stdint.h>

struct call;

/* The suffix of the place of a gateway that has exited, for as long as the broker lists it. */
#define PLACE_ENDED ",ended"

/* The limits on a listener's name and on a list, which must fit in a line of cluster/control. */
#define PLACE_NAME_MAX 32
#define PLACE_LIST_MAX 480

/* Whether the word can be a listener's name, a listener's address, or a list. */
bool place_is_name(struct word name);
bool place_is_address(struct word address);
bool place_is_list(struct word list);
/* The address of the listener with this name, or an empty word. */
struct word place_find_listener(struct word list, const char *name);

/* Removes PLACE_ENDED from a place, and returns whether it was there. */
bool place_take_ended(struct word *place);
/* The node ID of a gateway that is not registered with a broker. */
int32_t place_node_id(struct word place);
/* Of the gateways that are up, the one with the highest weight for a key is its coordinator. */
uint64_t place_weight(struct word key, int32_t node);
/* Returns the port. *ret_host has no brackets. */
int32_t place_split(struct word place, struct word *ret_host);
/* Writes a place as a host and a port field. */
void place_put(struct call *q, struct word place);

#endif
