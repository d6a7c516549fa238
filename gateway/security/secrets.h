/* Loads a gateway's certificate and tokens, and reloads them when their files change. */
#ifndef TOPICFS_GATEWAY_SECURITY_SECRETS_H
#define TOPICFS_GATEWAY_SECURITY_SECRETS_H

#include "gateway/client/program.h"

struct secrets;

/* Starts a thread that watches the files, and makes the process ignore SIGHUP. On failure, prints
 * an error and returns NULL. The arguments are borrowed. */
struct secrets *secrets_start(const struct program *p, const struct program_options *o);
/* NULL without --tokens. */
struct users *secrets_users(const struct secrets *s);
/* Also frees the users. */
void secrets_stop(struct secrets *s);

#endif
