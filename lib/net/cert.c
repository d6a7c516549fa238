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

#define DAY_S 86400L

struct pair {
	X509 *cert;
	EVP_PKEY *key;
};

static void pair_free(struct pair *p)
{
	X509_free(p->cert);
	EVP_PKEY_free(p->key);
}

static int fail(const char *what, char ret_message[SENTENCE_MAX])
{
	const char *reason = errno ? strerror(errno) : ERR_reason_error_string(ERR_peek_error());

	return sentence_fail(ret_message, -EIO, "%s: %s", what, reason ? reason : "unknown error");
}

/* ---- Files ---- */

static int write_pem(const char *dir, const char *name, const char *ending, const struct pair *p,
		     char ret_message[SENTENCE_MAX])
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
		return fail(new, ret_message);
	is_good = is_key ? PEM_write_PrivateKey(f, p->key, NULL, NULL, 0, NULL, NULL)
			 : PEM_write_X509(f, p->cert);
	is_good = !fclose(f) && is_good;
	/* The rename is atomic, so a broker reads either the old file or the new one. */
	return is_good && !rename(new, path) ? 0 : fail(path, ret_message);
}

static int write_pair(const char *dir, const char *name, const struct pair *p,
		      char ret_message[SENTENCE_MAX])
{
	return write_pem(dir, name, "key", p, ret_message)
		       ?: write_pem(dir, name, "pem", p, ret_message);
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

/* Backdates by a day, to tolerate clock skew. Apple's systems reject a server's certificate that
 * spans more than CERT_DAYS_DEFAULT, counting its first and its last second. */
static bool set_dates(X509 *cert, long days)
{
	time_t now = time(NULL);
	long end_s = days * DAY_S;

	if (days <= CERT_DAYS_DEFAULT)
		end_s = MIN(end_s, (CERT_DAYS_DEFAULT - 1) * DAY_S - 1);
	return X509_time_adj(X509_getm_notBefore(cert), -DAY_S, &now) &&
	       X509_time_adj(X509_getm_notAfter(cert), end_s, &now);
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
	       set_dates(p->cert, days) &&
	       X509_NAME_add_entry_by_txt(subject, "CN", MBSTRING_UTF8, (const uint8_t *)name, -1,
					  -1, 0) == 1 &&
	       X509_set_issuer_name(p->cert, X509_get_subject_name(signer->cert)) == 1 &&
	       X509_set_pubkey(p->cert, p->key) == 1 &&
	       extend(p->cert, signer->cert, NID_basic_constraints,
		      signer == p ? "critical,CA:TRUE,pathlen:0" : "critical,CA:FALSE") &&
	       extend(p->cert, signer->cert, NID_key_usage,
		      signer == p ? "critical,keyCertSign,cRLSign" : "critical,digitalSignature") &&
	       extend(p->cert, signer->cert, NID_subject_key_identifier, "hash") &&
	       /* For a self-signed certificate, OpenSSL would write an empty identifier. */
	       (signer == p ||
		(extend(p->cert, signer->cert, NID_authority_key_identifier, "keyid") &&
		 extend(p->cert, signer->cert, NID_ext_key_usage, "serverAuth,clientAuth"))) &&
	       (!hosts || extend(p->cert, signer->cert, NID_subject_alt_name, hosts)) &&
	       (signer == p || cert_is_for_broker(name) || cert_scope_put(p->cert, scope)) &&
	       X509_sign(p->cert, signer->key, EVP_sha256());
}

int cert_make_authority(const char *dir, char ret_message[SENTENCE_MAX])
{
	struct pair p = { 0 };
	char path[4096];
	int r;

	if (mkdir(dir, 0700) && errno != EEXIST)
		return fail(dir, ret_message);
	/* A new CA would invalidate every certificate that the existing one has signed. */
	snprintf(path, sizeof(path), "%s/ca.pem", dir);
	if (!access(path, F_OK))
		return 0;
	errno = 0;
	r = make_pair(&p, "topicfs", NULL, CERT_DAYS_MAX, NULL, NULL)
		    ? write_pair(dir, "ca", &p, ret_message)
		    : fail(path, ret_message);
	pair_free(&p);
	return r;
}

/* Writing one certificate back would drop any others. */
static bool has_one_certificate(const char *dir)
{
	char path[4096], line[256];
	unsigned cnt = 0;
	FILE *f;

	snprintf(path, sizeof(path), "%s/ca.pem", dir);
	f = fopen(path, "re");
	while (f && fgets(line, sizeof(line), f))
		cnt += strstr(line, "-----BEGIN ") != NULL;
	return f && !fclose(f) && cnt == 1;
}

int cert_reissue_authority(const char *dir, char ret_message[SENTENCE_MAX])
{
	struct pair p = { 0 };
	int r;

	if (!read_authority(dir, &p) || !has_one_certificate(dir) ||
	    X509_verify(p.cert, p.key) != 1) {
		r = sentence_refuse(
			ret_message,
			"%s must have a ca.pem with one self-signed certificate, and its "
			"key in ca.key",
			dir);
	} else {
		X509_EXTENSION_free(X509_delete_ext(
			p.cert, X509_get_ext_by_NID(p.cert, NID_authority_key_identifier, -1)));
		r = set_serial(p.cert) && X509_sign(p.cert, p.key, EVP_sha256())
			    ? write_pem(dir, "ca", "pem", &p, ret_message)
			    : fail(dir, ret_message);
	}
	pair_free(&p);
	return r;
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

int cert_issue(const struct cert_request *q, char ret_message[SENTENCE_MAX])
{
	const char *host = strchr(q->id, '@');
	size_t len = host ? (size_t)(host - q->id) : 0;
	struct pair authority = { 0 }, p = { 0 };
	struct buf hosts = { 0 };
	char name[65];
	int r;

	snprintf(name, sizeof(name), "%.*s", (int)len, q->id);
	if (!len || !is_name(q->id, len) || !put_hosts(host + 1, &hosts))
		r = sentence_refuse(ret_message,
				    "invalid argument '%.100s': expected ID@HOST, a broker's node "
				    "ID or a client-only mount's name followed by its host name or "
				    "address",
				    q->id);
	else if (!read_authority(q->authority, &authority))
		r = sentence_refuse(ret_message,
				    "cannot read ca.pem or ca.key in %s; use the directory that "
				    "has both",
				    q->authority);
	else if (buf_err(&hosts) ||
		 !make_pair(&p, name, (const char *)hosts.data, q->days, q->scope, &authority))
		r = fail(q->id, ret_message);
	else
		r = write_pair(q->dir, name, &p, ret_message);
	buf_fini(&hosts);
	pair_free(&authority);
	pair_free(&p);
	return r;
}
