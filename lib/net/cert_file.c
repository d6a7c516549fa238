#include "lib/net/cert_file.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <sys/stat.h>

static void add_hosts(const X509 *cert, struct cert_expiry *c)
{
	GENERAL_NAMES *names = X509_get_ext_d2i(cert, NID_subject_alt_name, NULL, NULL);

	for (int i = 0; i < sk_GENERAL_NAME_num(names); i++) {
		const GENERAL_NAME *n = sk_GENERAL_NAME_value(names, i);

		if (n->type == GEN_DNS)
			cert_expiry_add_host(c, (const char *)n->d.dNSName->data,
					     (size_t)n->d.dNSName->length);
		else if (n->type == GEN_IPADD)
			cert_expiry_add_address(c, n->d.iPAddress->data,
						(size_t)n->d.iPAddress->length);
	}
	GENERAL_NAMES_free(names);
}

static void describe(const X509 *cert, struct cert_expiry *c)
{
	struct tm tm;

	if (ASN1_TIME_to_tm(X509_get0_notAfter(cert), &tm) == 1)
		c->end_s = timegm(&tm);
	X509_NAME_get_text_by_NID(X509_get_subject_name(cert), NID_commonName, c->name,
				  sizeof(c->name));
	add_hosts(cert, c);
}

/* Takes `in`, which may be NULL. */
static void list_certs(BIO *in, const char *path, bool is_authority, struct cert_list *list)
{
	struct cert_expiry found[CERT_LIST_FILE_MAX + 1];
	unsigned cnt = 0;

	if (!in)
		return;
	/* The empty password prevents a prompt. */
	for (X509 *cert; cnt < ARRAY_CNT(found) &&
			 (cert = PEM_read_bio_X509_AUX(in, NULL, NULL, (char[]){ "" }));
	     cnt++) {
		cert_expiry_init(&found[cnt], path, cnt, is_authority);
		describe(cert, &found[cnt]);
		X509_free(cert);
	}
	/* The end of the file leaves an error in the queue. */
	ERR_clear_error();
	BIO_free(in);
	for (unsigned i = 0; cnt <= CERT_LIST_FILE_MAX && i < cnt; i++)
		cert_list_add(list, &found[i]);
}

void cert_file_list(const char *path, bool is_authority, struct cert_list *list)
{
	struct stat st;
	FILE *f = !stat(path, &st) && S_ISREG(st.st_mode) ? fopen(path, "re") : NULL;

	if (!f)
		return;
	list_certs(BIO_new_fp(f, BIO_NOCLOSE), path, is_authority, list);
	fclose(f);
}

void cert_text_list(const struct buf *pem, const char *path, bool is_authority,
		    struct cert_list *list)
{
	if (pem->len)
		list_certs(BIO_new_mem_buf(pem->data, (int)pem->len), path, is_authority, list);
}
