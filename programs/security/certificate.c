#include "programs/security/certificate.h"

#include "programs/security/client_ca.h"

#include <gnutls/x509.h>
#include <pthread.h>

/* The certificates in a chain. */
#define CHAIN_MAX 16U

static pthread_rwlock_t lock = PTHREAD_RWLOCK_INITIALIZER;
static struct pair {
	struct buf chain, key; /* PEM */
} pairs[ENTRANCE_SLOT_CNT];

static gnutls_datum_t datum_of(const struct buf *b)
{
	return (gnutls_datum_t){ b->data, (unsigned)b->len };
}

static int check_pair(gnutls_datum_t chain, gnutls_datum_t key)
{
	gnutls_certificate_credentials_t credentials;
	int r = gnutls_certificate_allocate_credentials(&credentials);

	if (r)
		return r;
	r = gnutls_certificate_set_x509_key_mem(credentials, &chain, &key, GNUTLS_X509_FMT_PEM);
	gnutls_certificate_free_credentials(credentials);
	return r;
}

static void replace_pair(unsigned slot, struct buf chain, struct buf key)
{
	pthread_rwlock_wrlock(&lock);
	buf_fini(&pairs[slot].chain);
	buf_fini(&pairs[slot].key);
	pairs[slot] = (struct pair){ chain, key };
	pthread_rwlock_unlock(&lock);
}

const char *certificate_check(const struct buf *chain, const struct buf *key)
{
	const int r = check_pair(datum_of(chain), datum_of(key));

	return r < 0 ? gnutls_strerror(r) : NULL;
}

const char *certificate_set(unsigned slot, const struct buf *chain, const struct buf *key)
{
	struct buf chain_copy = { 0 }, key_copy = { 0 };
	const char *fault = certificate_check(chain, key);

	if (fault)
		return fault;
	buf_put(&chain_copy, chain->data, chain->len);
	buf_put(&key_copy, key->data, key->len);
	if (buf_err(&chain_copy) || buf_err(&key_copy)) {
		buf_fini(&chain_copy);
		buf_fini(&key_copy);
		return "out of memory";
	}
	replace_pair(slot, chain_copy, key_copy);
	return NULL;
}

bool certificate_is_for(const struct buf *chain, const char *host)
{
	const gnutls_datum_t pem = datum_of(chain);
	gnutls_x509_crt_t cert = NULL;
	bool is_for = chain->len && !gnutls_x509_crt_init(&cert) &&
		      !gnutls_x509_crt_import(cert, &pem, GNUTLS_X509_FMT_PEM) &&
		      gnutls_x509_crt_check_hostname(cert, host);

	gnutls_x509_crt_deinit(cert);
	return is_for;
}

bool certificate_slot_is_for(unsigned slot, const char *host)
{
	bool is_for;

	pthread_rwlock_rdlock(&lock);
	is_for = certificate_is_for(&pairs[slot].chain, host);
	pthread_rwlock_unlock(&lock);
	return is_for;
}

void certificate_clear(unsigned slot)
{
	replace_pair(slot, (struct buf){ 0 }, (struct buf){ 0 });
}

static int import_pair(const struct pair *pem, gnutls_pcert_st *certs, unsigned *cnt,
		       gnutls_privkey_t key)
{
	const gnutls_datum_t chain = datum_of(&pem->chain), secret = datum_of(&pem->key);
	int r = gnutls_privkey_import_x509_raw(key, &secret, GNUTLS_X509_FMT_PEM, NULL, 0);

	return r < 0 ? r
		     : gnutls_pcert_list_import_x509_raw(certs, cnt, &chain, GNUTLS_X509_FMT_PEM,
							 GNUTLS_X509_CRT_LIST_SORT);
}

static int retrieve(unsigned slot, gnutls_pcert_st **certs, unsigned *certs_length,
		    gnutls_ocsp_data_st **ocsp, unsigned *ocsp_length, gnutls_privkey_t *privkey,
		    unsigned *flags)
{
	gnutls_pcert_st *chain = gnutls_calloc(CHAIN_MAX, sizeof(*chain));
	gnutls_privkey_t key = NULL;
	unsigned cnt = CHAIN_MAX;
	int r = chain ? gnutls_privkey_init(&key) : -1;

	pthread_rwlock_rdlock(&lock);
	if (r >= 0)
		r = import_pair(&pairs[slot], chain, &cnt, key);
	pthread_rwlock_unlock(&lock);
	if (r < 0) {
		gnutls_privkey_deinit(key);
		gnutls_free(chain);
		return -1;
	}
	*certs = chain;
	*certs_length = cnt;
	*privkey = key;
	*ocsp = NULL;
	*ocsp_length = 0;
	*flags = GNUTLS_CERT_RETR_DEINIT_ALL;
	return 0;
}

int certificate_retrieve(gnutls_session_t session, const struct gnutls_cert_retr_st *info,
			 gnutls_pcert_st **certs, unsigned *certs_length,
			 gnutls_ocsp_data_st **ocsp, unsigned *ocsp_length,
			 gnutls_privkey_t *privkey, unsigned *flags)
{
	client_ca_request(0, session);
	return retrieve(0, certs, certs_length, ocsp, ocsp_length, privkey, flags);
}

int certificate_retrieve_for_entrance(gnutls_session_t session,
				      const struct gnutls_cert_retr_st *info,
				      gnutls_pcert_st **certs, unsigned *certs_length,
				      gnutls_ocsp_data_st **ocsp, unsigned *ocsp_length,
				      gnutls_privkey_t *privkey, unsigned *flags)
{
	const struct entrance *e = gnutls_session_get_ptr(session);

	if (e->takes_certificates)
		client_ca_request(e->ca_slot, session);
	return retrieve(e->certificate_slot, certs, certs_length, ocsp, ocsp_length, privkey,
			flags);
}
