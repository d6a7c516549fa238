/* A gateway's *place* is the HOST:PORT that it advertises. */
#ifndef TOPICFS_PROTOCOL_PLACE_H
#define TOPICFS_PROTOCOL_PLACE_H

#include "protocol/call.h"

/* The suffix of the place of a gateway that has exited, for as long as the broker lists it. */
#define PLACE_ENDED ",ended"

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
