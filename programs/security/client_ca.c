#include "programs/security/client_ca.h"

#include <gnutls/x509.h>
#include <pthread.h>

/* The certificates in a client's chain. */
#define CHAIN_MAX 8U
#define ALTERNATIVES_MAX 256U
/* The limit of a SPIFFE ID. */
#define ALTERNATIVE_LEN_MAX 2048U

static pthread_rwlock_t lock = PTHREAD_RWLOCK_INITIALIZER;
static gnutls_x509_trust_list_t authorities[ENTRANCE_SLOT_CNT];

static void replace(unsigned slot, gnutls_x509_trust_list_t list)
{
	pthread_rwlock_wrlock(&lock);
	if (authorities[slot])
		gnutls_x509_trust_list_deinit(authorities[slot], 1);
	authorities[slot] = list;
	pthread_rwlock_unlock(&lock);
}

const char *client_ca_set(unsigned slot, const struct buf *pem)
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
	replace(slot, list);
	return NULL;
}

void client_ca_clear(unsigned slot)
{
	replace(slot, NULL);
}

void client_ca_request(unsigned slot, void *session)
{
	pthread_rwlock_rdlock(&lock);
	if (authorities[slot])
		gnutls_certificate_server_set_request(session, GNUTLS_CERT_REQUEST);
	pthread_rwlock_unlock(&lock);
}

static const char *verify_chain(unsigned slot, gnutls_x509_crt_t *chain, unsigned cnt)
{
	gnutls_typed_vdata_st purpose = { GNUTLS_DT_KEY_PURPOSE_OID,
					  (uint8_t *)GNUTLS_KP_TLS_WWW_CLIENT, 0 };
	unsigned status = 0;
	int r = -1;

	pthread_rwlock_rdlock(&lock);
	if (authorities[slot])
		r = gnutls_x509_trust_list_verify_crt2(authorities[slot], chain, cnt, &purpose, 1,
						       0, &status, NULL);
	pthread_rwlock_unlock(&lock);
	if (status & (GNUTLS_CERT_EXPIRED | GNUTLS_CERT_NOT_ACTIVATED))
		return "the client certificate has expired or is not valid yet";
	if (status & GNUTLS_CERT_PURPOSE_MISMATCH)
		return "the client certificate's extended key usage does not allow clients";
	return r < 0 || status
		       ? "the client certificate is not signed by an authority in --client-ca"
		       : NULL;
}

static const char *map_subject(const struct listener_policy *policy, gnutls_x509_crt_t crt,
			       char ret_name[ACCESS_USER_NAME_MAX + 1])
{
	char name[ACCESS_USER_NAME_MAX + 1];
	size_t len = sizeof(name), second_len = 0;
	gnutls_datum_t subject = { 0 };
	bool is_mapped;

	if (gnutls_x509_crt_get_dn_by_oid(crt, GNUTLS_OID_X520_COMMON_NAME, 0, 0, name, &len) ||
	    gnutls_x509_crt_get_dn_by_oid(crt, GNUTLS_OID_X520_COMMON_NAME, 1, 0, NULL,
					  &second_len) != GNUTLS_E_REQUESTED_DATA_NOT_AVAILABLE)
		len = 0;
	is_mapped = !gnutls_x509_crt_get_dn3(crt, &subject, 0) && subject.data &&
		    principal_map(&policy->rules,
				  (struct word){ (const char *)subject.data, subject.size },
				  (struct word){ name, len }, ret_name);
	gnutls_free(subject.data);
	if (is_mapped)
		return NULL;
	return policy->rules.cnt
		       ? "ssl.principal.mapping.rules give no user name for the client certificate"
		       : "the client certificate must have one common name, which is a user name";
}

/* The order of the alternative names means nothing, so they must not name several users. */
static const char *map_alternatives(const struct listener_policy *policy, gnutls_x509_crt_t crt,
				    char ret_name[ACCESS_USER_NAME_MAX + 1])
{
	int wanted = policy->source == PRINCIPAL_URI   ? GNUTLS_SAN_URI
		     : policy->source == PRINCIPAL_DNS ? GNUTLS_SAN_DNSNAME
						       : GNUTLS_SAN_RFC822NAME;
	char text[ALTERNATIVE_LEN_MAX + 1], name[ACCESS_USER_NAME_MAX + 1];

	for (unsigned i = 0; i <= ALTERNATIVES_MAX; i++) {
		size_t len = sizeof(text);
		int type = gnutls_x509_crt_get_subject_alt_name(crt, i, text, &len, NULL);
		struct word value = { text, len };

		if (type == GNUTLS_E_REQUESTED_DATA_NOT_AVAILABLE)
			return *ret_name ? NULL
					 : "no alternative name of the client certificate maps to "
					   "a user name";
		if (type != wanted || !principal_map(&policy->rules, value, value, name))
			continue;
		if (*ret_name && strcmp(ret_name, name) != 0)
			return "the alternative names of the client certificate map to several "
			       "users";
		memcpy(ret_name, name, strlen(name) + 1);
	}
	return "the client certificate has too many alternative names";
}

const char *client_ca_verify(const struct entrance *e, void *session,
			     char ret_name[ACCESS_USER_NAME_MAX + 1])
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
	fault = is_read ? verify_chain(e->ca_slot, chain, cnt)
			: "the client's certificate chain is malformed or too long";
	if (!fault)
		fault = e->policy->source == PRINCIPAL_SUBJECT
				? map_subject(e->policy, chain[0], ret_name)
				: map_alternatives(e->policy, chain[0], ret_name);
	if (fault)
		*ret_name = '\0';
	while (made_cnt)
		gnutls_x509_crt_deinit(chain[--made_cnt]);
	return fault;
}
