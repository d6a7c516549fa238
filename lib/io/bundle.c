#include "lib/io/bundle.h"

#include "lib/base/log.h"
#include "lib/io/bundle_layout.h"

#include <dlfcn.h>
#include <nss.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/auxv.h>
#include <sys/prctl.h>
#include <unistd.h>

#define SOURCES_LEN 128
#define BLANKS " \t\n"

/* The NSS databases that topicfs and its libraries use, with their sources if none is left. */
static const struct {
	const char *name, *fallback;
} databases[] = {
	{ "passwd", "files" },
	{ "group", "files" },
	{ "initgroups", "files" },
	{ "hosts", "files dns" },
};

static const char *const ca_files[] = {
	"/etc/ssl/certs/ca-certificates.crt",		     /* Debian, Alpine, Arch, NixOS */
	"/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", /* Fedora, RHEL, Amazon Linux */
	"/etc/pki/tls/certs/ca-bundle.crt",		     /* their older releases */
	"/etc/ssl/ca-bundle.pem",			     /* SUSE */
	"/etc/ssl/cert.pem",
};

/* The path that the launcher executed. Unlike /proc/self/exe, it never names the loader, and it
 * does not follow the directory if that is renamed. */
static const char *executed_path(void)
{
	// NOLINTNEXTLINE(performance-no-int-to-ptr)
	return (const char *)getauxval(AT_EXECFN) ?: "";
}

bool bundle_root(char ret_path[PATH_MAX])
{
	const char *path = executed_path(), *slash = strrchr(path, '/');
	int len = slash ? (int)(slash + 1 - path) - (int)strlen(BUNDLE_PROGRAMS) : -1;

	if (len < 0 || strncmp(path + len, BUNDLE_PROGRAMS, strlen(BUNDLE_PROGRAMS)) != 0)
		return false;
	snprintf(ret_path, PATH_MAX, "%.*s", len, path);
	return true;
}

static bool has_own_glibc(void)
{
	char root[PATH_MAX];

	/* The kernel loads no interpreter if the launcher executes the loader itself. */
	return bundle_root(root) && !getauxval(AT_BASE);
}

static void append_word(char list[SOURCES_LEN], const char *word)
{
	size_t len = strlen(list);

	snprintf(list + len, SOURCES_LEN - len, "%s%s", len ? " " : "", word);
}

/* Appends each source of a database to `built_in` if glibc contains it, and otherwise to `modules`.
 * Actions such as [NOTFOUND=return] are skipped. */
static void read_sources(const char *database, char built_in[SOURCES_LEN],
			 char modules[SOURCES_LEN])
{
	FILE *f = fopen("/etc/nsswitch.conf", "re");
	char line[1024], *rest;

	while (f && fgets(line, sizeof(line), f)) {
		const char *word;

		line[strcspn(line, "#")] = 0;
		word = strtok_r(line, ":" BLANKS, &rest);
		if (!word || strcmp(word, database) != 0)
			continue;
		while ((word = strtok_r(NULL, ":" BLANKS, &rest))) {
			if (!strcmp(word, "files") || !strcmp(word, "dns"))
				append_word(built_in, word);
			else if (!strpbrk(word, "[=]"))
				append_word(modules, word);
		}
	}
	if (f)
		(void)fclose(f);
}

void bundle_init(void)
{
	if (!has_own_glibc())
		return;
	prctl(PR_SET_NAME, strrchr(executed_path(), '/') + 1);
	for (size_t i = 0; i < ARRAY_CNT(databases); i++) {
		char built_in[SOURCES_LEN] = "", modules[SOURCES_LEN] = "";

		read_sources(databases[i].name, built_in, modules);
		__nss_configure_lookup(databases[i].name,
				       *built_in ? built_in : databases[i].fallback);
	}
}

static void warn_ignored(const char *database, const char *sources, const char *cause)
{
	LOG_AT(LOG_WARN, "/etc/nsswitch.conf", 0,
	       "ignoring \"%s\" for %s, because %s%s; to use these sources, build topicfs on this "
	       "host",
	       sources, database, cause,
	       strcmp(database, "hosts") ? "; token files get their users from getent instead"
					 : "");
}

/* A module gets the archive's version of a library, which may be too old for it. glibc would skip
 * the module silently. */
static const char *load_error(const char *source)
{
	char name[SOURCES_LEN + 16];
	const char *error;

	snprintf(name, sizeof(name), "libnss_%s.so.2", source);
	error = dlopen(name, RTLD_NOW) ? NULL : dlerror();
	/* The error starts with the bare name if the host does not have the module either. */
	return error && strncmp(error, name, strlen(name)) != 0 ? error : NULL;
}

static void check_module(const char *database, const char *source)
{
	const char *error = load_error(source);
	char cause[256];

	if (!error)
		return;
	snprintf(cause, sizeof(cause), "its module cannot be loaded (%.200s)", error);
	warn_ignored(database, source, cause);
}

bool bundle_misses_accounts(void)
{
	char root[PATH_MAX];

	for (size_t i = 0; bundle_root(root) && i < ARRAY_CNT(databases); i++) {
		char built_in[SOURCES_LEN] = "", modules[SOURCES_LEN] = "", *rest = modules;

		if (strcmp(databases[i].name, "hosts") != 0)
			read_sources(databases[i].name, built_in, modules);
		while (*modules && rest)
			if (has_own_glibc() || load_error(strsep(&rest, " ")))
				return true;
	}
	return false;
}

void bundle_warn(void)
{
	char root[PATH_MAX], cause[64];

	snprintf(cause, sizeof(cause), "this host lacks glibc %d.%d or later", __GLIBC__,
		 __GLIBC_MINOR__);
	for (size_t i = 0; bundle_root(root) && i < ARRAY_CNT(databases); i++) {
		char built_in[SOURCES_LEN] = "", modules[SOURCES_LEN] = "", *rest = modules;

		read_sources(databases[i].name, built_in, modules);
		if (*modules && has_own_glibc())
			warn_ignored(databases[i].name, modules, cause);
		while (*modules && !has_own_glibc() && rest)
			check_module(databases[i].name, strsep(&rest, " "));
	}
}

const char *bundle_ca_file(void)
{
	const char *chosen = getenv("SSL_CERT_FILE");
	char root[PATH_MAX];

	if (!bundle_root(root))
		return NULL;
	if (chosen && *chosen)
		return chosen;
	for (size_t i = 0; i < ARRAY_CNT(ca_files); i++)
		if (!access(ca_files[i], R_OK))
			return ca_files[i];
	return NULL;
}
