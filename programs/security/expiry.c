#include "programs/security/expiry.h"

#include <gnutls/x509.h>

static void describe(gnutls_x509_crt_t cert, struct cert_expiry *c)
{
	size_t len = sizeof(c->name);
	char host[256];

	c->end_s = gnutls_x509_crt_get_expiration_time(cert);
	if (gnutls_x509_crt_get_dn_by_oid(cert, GNUTLS_OID_X520_COMMON_NAME, 0, 0, c->name, &len))
		*c->name = '\0';
	for (int i = 0, type = 0; type >= 0; i++) {
		len = sizeof(host);
		type = gnutls_x509_crt_get_subject_alt_name(cert, (unsigned)i, host, &len, NULL);
		if (type == GNUTLS_SAN_DNSNAME)
			cert_expiry_add_host(c, host, len);
		else if (type == GNUTLS_SAN_IPADDRESS)
			cert_expiry_add_address(c, host, len);
	}
}

void expiry_read(const struct buf *pem, const char *path, bool is_authority, struct cert_list *ret)
{
	const gnutls_datum_t text = { pem->data, (unsigned)pem->len };
	gnutls_x509_crt_t *certs;
	unsigned cnt;

	ret->cnt = 0;
	if (!pem->len || gnutls_x509_crt_list_import2(&certs, &cnt, &text, GNUTLS_X509_FMT_PEM, 0))
		return;
	for (unsigned i = 0; i < cnt; i++) {
		struct cert_expiry c;

		cert_expiry_init(&c, path, i, is_authority);
		describe(certs[i], &c);
		if (cnt <= CERT_LIST_FILE_MAX)
			cert_list_add(ret, &c);
		gnutls_x509_crt_deinit(certs[i]);
	}
	gnutls_free((void *)certs);
}
