#include "lib/net/cert.h"

#include "lib/base/buf.h"
#include "lib/net/cert_scope.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/rand.h>
#include <openssl/x509v3.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

struct pair {
	X509 *cert;
	EVP_PKEY *key;
};

static void pair_free(struct pair *p)
{
	X509_free(p->cert);
	EVP_PKEY_free(p->key);
}

static bool print_error(const char *what)
{
	const char *reason = errno ? strerror(errno) : ERR_reason_error_string(ERR_peek_error());

	fprintf(stderr, "topicfs cert: %s: %s\n", what, reason ? reason : "unknown error");
	return false;
}

/* ---- Files ---- */

static bool write_pem(const char *dir, const char *name, const char *ending, const struct pair *p)
{
	bool is_key = !strcmp(ending, "key"), is_good;
	char path[4096], new[4100];
	FILE *f;
	int fd;

	snprintf(path, sizeof(path), "%s/%s.%s", dir, name, ending);
	snprintf(new, sizeof(new), "%s.new", path);
	errno = 0;
	fd = open(new, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, is_key ? 0600 : 0644);
	f = fd < 0 ? NULL : fdopen(fd, "w");
	if (!f)
		return print_error(new);
	is_good = is_key ? PEM_write_PrivateKey(f, p->key, NULL, NULL, 0, NULL, NULL)
			 : PEM_write_X509(f, p->cert);
	is_good = !fclose(f) && is_good;
	/* The rename is atomic, so a broker reads either the old file or the new one. */
	return (is_good && !rename(new, path)) || print_error(path);
}

static bool read_authority(const char *dir, struct pair *ret)
{
	char path[2][4096];
	FILE *cert, *key;

	snprintf(path[0], sizeof(path[0]), "%s/ca.pem", dir);
	snprintf(path[1], sizeof(path[1]), "%s/ca.key", dir);
	cert = fopen(path[0], "re");
	key = fopen(path[1], "re");
	errno = 0;
	if (cert && key) {
		ret->cert = PEM_read_X509(cert, NULL, NULL, NULL);
		ret->key = PEM_read_PrivateKey(key, NULL, NULL, NULL);
	}
	if (cert)
		fclose(cert);
	if (key)
		fclose(key);
	return ret->cert && ret->key;
}

/* ---- Certificates ---- */

static bool extend(X509 *cert, const X509 *issuer, int nid, const char *value)
{
	X509V3_CTX ctx;
	X509_EXTENSION *ext;
	bool is_good;

	X509V3_set_ctx_nodb(&ctx);
	X509V3_set_ctx(&ctx, (X509 *)(uintptr_t)issuer, cert, NULL, NULL, 0);
	ext = X509V3_EXT_conf_nid(NULL, &ctx, nid, value);
	is_good = ext && X509_add_ext(cert, ext, -1) == 1;
	X509_EXTENSION_free(ext);
	return is_good;
}

static bool set_serial(X509 *cert)
{
	uint64_t serial;

	return RAND_bytes((unsigned char *)&serial, sizeof(serial)) == 1 &&
	       ASN1_INTEGER_set_uint64(X509_get_serialNumber(cert), serial >> 1 | 1) == 1;
}

static bool is_node_id(const char *name)
{
	return *name >= '0' && *name <= '9';
}

/* If signer is NULL, this creates a self-signed CA certificate. */
static bool make_pair(struct pair *p, const char *name, const char *hosts, long days,
		      const struct id_scope *scope, const struct pair *signer)
{
	X509_NAME *subject;

	p->key = EVP_EC_gen("P-256");
	p->cert = X509_new();
	if (!p->key || !p->cert)
		return false;
	signer = signer ? signer : p;
	subject = X509_get_subject_name(p->cert);
	return X509_set_version(p->cert, X509_VERSION_3) == 1 && set_serial(p->cert) &&
	       /* Backdate by a day, to tolerate clock skew. */
	       X509_gmtime_adj(X509_getm_notBefore(p->cert), -86400) &&
	       X509_gmtime_adj(X509_getm_notAfter(p->cert), days * 86400) &&
	       X509_NAME_add_entry_by_txt(subject, "CN", MBSTRING_UTF8, (const uint8_t *)name, -1,
					  -1, 0) == 1 &&
	       X509_set_issuer_name(p->cert, X509_get_subject_name(signer->cert)) == 1 &&
	       X509_set_pubkey(p->cert, p->key) == 1 &&
	       extend(p->cert, signer->cert, NID_basic_constraints,
		      signer == p ? "critical,CA:TRUE,pathlen:0" : "critical,CA:FALSE") &&
	       extend(p->cert, signer->cert, NID_key_usage,
		      signer == p ? "critical,keyCertSign,cRLSign" : "critical,digitalSignature") &&
	       extend(p->cert, signer->cert, NID_subject_key_identifier, "hash") &&
	       extend(p->cert, signer->cert, NID_authority_key_identifier, "keyid") &&
	       (!hosts || extend(p->cert, signer->cert, NID_subject_alt_name, hosts)) &&
	       (signer == p || is_node_id(name) || cert_scope_put(p->cert, scope)) &&
	       X509_sign(p->cert, signer->key, EVP_sha256());
}

static bool find_authority(const char *dir, struct pair *ret)
{
	char path[4096];

	if (read_authority(dir, ret))
		return true;
	/* A new CA would invalidate every certificate that the existing one has signed. */
	snprintf(path, sizeof(path), "%s/ca.pem", dir);
	if (!access(path, F_OK)) {
		fprintf(stderr,
			"topicfs cert: %s exists, but it or ca.key cannot be read; use the "
			"directory that has both, or an empty one for a new CA\n",
			path);
		return false;
	}
	pair_free(ret);
	*ret = (struct pair){ 0 };
	if (!make_pair(ret, "topicfs", NULL, CERT_DAYS_MAX, NULL, NULL))
		return print_error("ca.pem");
	return write_pem(dir, "ca", "key", ret) && write_pem(dir, "ca", "pem", ret);
}

static bool is_address(const char *host)
{
	uint8_t binary[16];

	return inet_pton(AF_INET, host, binary) == 1 || inet_pton(AF_INET6, host, binary) == 1;
}

/* Accepts a broker's node ID or a mount's name. "ca" is reserved for the CA. */
static bool is_name(const char *text, size_t len)
{
	static const char letters[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ";
	static const char more[] =
		"abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.";

	if (strspn(text, "0123456789") == len)
		return *text != '0' && len <= 10;
	return strchr(letters, *text) && strspn(text, more) == len && len <= 64 &&
	       !(len == 2 && !memcmp(text, "ca", 2));
}

/* Turns "HOST,..." into subject alternative names. Returns false if a host is invalid. */
static bool put_hosts(const char *at, struct buf *out)
{
	do {
		size_t len = strcspn(at, ",");
		char host[255];

		if (!len || len >= sizeof(host) || memchr(at, '\n', len))
			return false;
		snprintf(host, sizeof(host), "%.*s", (int)len, at);
		buf_printf(out, "%s%s:%s", out->len ? "," : "", is_address(host) ? "IP" : "DNS",
			   host);
		at += len;
	} while (*at++);
	buf_put_u8(out, 0);
	return true;
}

/* "11@db1.example.org" or "11@10.0.0.1"; "web1@10.0.0.9" for a mount; "kafka1@db1,localhost". */
static bool make_one(const char *dir, const char *text, long days, const struct id_scope *scope,
		     const struct pair *authority)
{
	const char *host = strchr(text, '@');
	size_t len = host ? (size_t)(host - text) : 0;
	struct pair p = { 0 };
	struct buf hosts = { 0 };
	char name[65];
	bool is_good;

	if (!len || !is_name(text, len) || !put_hosts(host + 1, &hosts)) {
		buf_fini(&hosts);
		fprintf(stderr,
			"topicfs cert: invalid argument '%s': expected ID@HOST, a broker's node ID "
			"or a client-only mount's name followed by its host name or address\n",
			text);
		return false;
	}
	snprintf(name, sizeof(name), "%.*s", (int)len, text);
	errno = 0;
	is_good = !buf_err(&hosts) &&
		  make_pair(&p, name, (const char *)hosts.data, days, scope, authority);
	if (!is_good)
		print_error(text);
	is_good = is_good && write_pem(dir, name, "key", &p) && write_pem(dir, name, "pem", &p);
	if (is_good)
		printf("%s/%s.pem\n%s/%s.key\n", dir, name, dir, name);
	if (is_good && !scope && !is_node_id(name))
		fprintf(stderr,
			"topicfs cert: %s.pem is for a gateway or a client; a client-only mount "
			"needs --uids LIST or --uids all\n",
			name);
	buf_fini(&hosts);
	pair_free(&p);
	return is_good;
}

bool cert_make(const char *dir, long days, const struct id_scope *scope, char **ids, int cnt)
{
	struct pair authority = { 0 };
	bool is_good = true;

	for (int i = 0; scope && scope->uids.cnt && i < cnt; i++) {
		if (!is_node_id(ids[i]))
			continue;
		fprintf(stderr,
			"topicfs cert: '%s' names a broker; --uids restricts only client-only "
			"mounts\n",
			ids[i]);
		return false;
	}
	errno = 0;
	if (mkdir(dir, 0700) && errno != EEXIST)
		is_good = print_error(dir);
	is_good = is_good && find_authority(dir, &authority);
	for (int i = 0; is_good && i < cnt; i++)
		is_good = make_one(dir, ids[i], days, scope, &authority);
	pair_free(&authority);
	return is_good;
}
