/* Loads a gateway's certificate, tokens and client CA, and reloads them when their files change. */
#ifndef TOPICFS_GATEWAY_SECURITY_SECRETS_H
#define TOPICFS_GATEWAY_SECURITY_SECRETS_H

#include "shared/client/program.h"

struct entrance;
struct logins;
struct provider;
struct secrets;

/* Starts a thread that watches the files, and makes the process ignore SIGHUP. On failure, prints
 * an error and returns NULL. The arguments are borrowed. */
struct secrets *secrets_start(const struct program *p, const struct program_options *o);
/* With --users, starts to follow the cluster's users. On failure, prints an error. */
MUST_CHECK bool secrets_connect(struct secrets *s, const struct mount *m);
/* These two return NULL if the gateway requires no login. */
struct users *secrets_users(const struct secrets *s);
struct logins *secrets_logins(const struct secrets *s);
/* The name is "" for the listener without one. */
const struct entrance *secrets_entrance(const struct secrets *s, const char *listener);
/* Returns NULL without OIDC. */
struct provider *secrets_provider(const struct secrets *s);
/* Also frees the users and the logins. */
void secrets_stop(struct secrets *s);

#endif
