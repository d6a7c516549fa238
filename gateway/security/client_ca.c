#include "gateway/security/client_ca.h"

#include <gnutls/x509.h>
#include <pthread.h>

/* The certificates in a client's chain. */
#define CHAIN_MAX 8U

static pthread_rwlock_t lock = PTHREAD_RWLOCK_INITIALIZER;
static gnutls_x509_trust_list_t authorities;

static void replace(gnutls_x509_trust_list_t list)
{
	pthread_rwlock_wrlock(&lock);
	if (authorities)
		gnutls_x509_trust_list_deinit(authorities, 1);
	authorities = list;
	pthread_rwlock_unlock(&lock);
}

const char *client_ca_set(const struct buf *pem)
{
	const gnutls_datum_t text = { pem->data, (unsigned)pem->len };
	gnutls_x509_trust_list_t list;
	int r = gnutls_x509_trust_list_init(&list, 0);

	if (r < 0)
		return gnutls_strerror(r);
	r = gnutls_x509_trust_list_add_trust_mem(list, &text, NULL, GNUTLS_X509_FMT_PEM, 0, 0);
	if (r <= 0) {
		gnutls_x509_trust_list_deinit(list, 1);
		return "expected one or more PEM certificates";
	}
	replace(list);
	return NULL;
}

void client_ca_clear(void)
{
	replace(NULL);
}

void client_ca_request(void *session)
{
	pthread_rwlock_rdlock(&lock);
	if (authorities)
		gnutls_certificate_server_set_request(session, GNUTLS_CERT_REQUEST);
	pthread_rwlock_unlock(&lock);
}

static const char *verify_chain(gnutls_x509_crt_t *chain, unsigned cnt)
{
	gnutls_typed_vdata_st purpose = { GNUTLS_DT_KEY_PURPOSE_OID,
					  (uint8_t *)GNUTLS_KP_TLS_WWW_CLIENT, 0 };
	unsigned status = 0;
	int r = -1;

	pthread_rwlock_rdlock(&lock);
	if (authorities)
		r = gnutls_x509_trust_list_verify_crt2(authorities, chain, cnt, &purpose, 1, 0,
						       &status, NULL);
	pthread_rwlock_unlock(&lock);
	if (status & (GNUTLS_CERT_EXPIRED | GNUTLS_CERT_NOT_ACTIVATED))
		return "the client certificate has expired or is not valid yet";
	if (status & GNUTLS_CERT_PURPOSE_MISMATCH)
		return "the client certificate's extended key usage does not allow clients";
	return r < 0 || status
		       ? "the client certificate is not signed by an authority in --client-ca"
		       : NULL;
}

static const char *get_name(gnutls_x509_crt_t crt, char ret_name[ACCESS_USER_NAME_MAX + 1])
{
	char name[ACCESS_USER_NAME_MAX + 1];
	size_t len = sizeof(name), second_len = 0;

	if (gnutls_x509_crt_get_dn_by_oid(crt, GNUTLS_OID_X520_COMMON_NAME, 0, 0, name, &len) ||
	    gnutls_x509_crt_get_dn_by_oid(crt, GNUTLS_OID_X520_COMMON_NAME, 1, 0, NULL,
					  &second_len) != GNUTLS_E_REQUESTED_DATA_NOT_AVAILABLE ||
	    access_user_name_fault((struct word){ name, len }))
		return "the client certificate must have one common name, which is a user name";
	memcpy(ret_name, name, len);
	ret_name[len] = '\0';
	return NULL;
}

const char *client_ca_verify(void *session, char ret_name[ACCESS_USER_NAME_MAX + 1])
{
	unsigned cnt = 0, made_cnt = 0;
	const gnutls_datum_t *sent = session ? gnutls_certificate_get_peers(session, &cnt) : NULL;
	gnutls_x509_crt_t chain[CHAIN_MAX];
	const char *fault;
	bool is_read = cnt <= CHAIN_MAX;

	*ret_name = '\0';
	if (!sent || !cnt)
		return NULL;
	while (is_read && made_cnt < cnt) {
		is_read = !gnutls_x509_crt_init(&chain[made_cnt]);
		made_cnt += is_read;
		is_read =
			is_read && !gnutls_x509_crt_import(chain[made_cnt - 1], &sent[made_cnt - 1],
							   GNUTLS_X509_FMT_DER);
	}
	fault = is_read ? verify_chain(chain, cnt)
			: "the client's certificate chain is malformed or too long";
	if (!fault)
		fault = get_name(chain[0], ret_name);
	while (made_cnt)
		gnutls_x509_crt_deinit(chain[--made_cnt]);
	return fault;
}
