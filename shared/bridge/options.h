/* The gateways and the login of a thin client. */
#ifndef TOPICFS_BRIDGE_OPTIONS_H
#define TOPICFS_BRIDGE_OPTIONS_H

/* A field that is NULL defaults to the variable in its comment. TOPICFS_TOKEN and TOPICFS_PASSWORD
 * can hold a secret that has no file. If a field selects one kind of login, the variables of the
 * other kinds are ignored. */
struct bridge_options {
	const char *urls;	   /* TOPICFS_URL; separated by commas */
	const char *token_file;	   /* TOPICFS_TOKEN_FILE */
	const char *user;	   /* TOPICFS_USER */
	const char *password_file; /* TOPICFS_PASSWORD_FILE */
	const char *ca_file;	   /* TOPICFS_CA_FILE; without it, the system's authorities */
	const char *cert_file;	   /* TOPICFS_CERT_FILE */
	const char *key_file;	   /* TOPICFS_KEY_FILE */
};

/* The elements of an array with the names of all variables except TOPICFS_URL. */
#define BRIDGE_LOGIN_VARIABLES                                                                     \
	"TOPICFS_TOKEN", "TOPICFS_TOKEN_FILE", "TOPICFS_USER", "TOPICFS_PASSWORD",                 \
		"TOPICFS_PASSWORD_FILE", "TOPICFS_CA_FILE", "TOPICFS_CERT_FILE",                   \
		"TOPICFS_KEY_FILE"

#endif
