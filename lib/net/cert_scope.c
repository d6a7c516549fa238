#include "lib/net/cert_scope.h"

#include <errno.h>
#include <openssl/x509v3.h>

#define NO_MOUNT_COMMENT "topicfs: not valid for a client-only mount"

static bool is_scope(X509_EXTENSION *ext)
{
	char oid[sizeof(CERT_SCOPE_OID)];

	return OBJ_obj2txt(oid, sizeof(oid), X509_EXTENSION_get_object(ext), 1) ==
		       sizeof(oid) - 1 &&
	       !strcmp(oid, CERT_SCOPE_OID);
}

bool cert_scope_put(X509 *cert, const struct id_scope *scope)
{
	X509_EXTENSION *ext = NULL;
	struct buf text = { 0 };
	bool is_added;

	if (scope && !scope->uids.cnt)
		return true;
	if (scope) {
		buf_put_str(&text, "critical,ASN1:UTF8String:");
		id_scope_print(scope, &text);
		buf_put_u8(&text, 0);
		if (!buf_err(&text))
			ext = X509V3_EXT_nconf(NULL, NULL, CERT_SCOPE_OID, (const char *)text.data);
	} else {
		ext = X509V3_EXT_nconf_nid(NULL, NULL, NID_netscape_comment, NO_MOUNT_COMMENT);
	}
	is_added = ext && X509_add_ext(cert, ext, -1) == 1;
	X509_EXTENSION_free(ext);
	buf_fini(&text);
	return is_added;
}

bool cert_scope_bars_mounts(const X509 *cert)
{
	ASN1_IA5STRING *text = X509_get_ext_d2i(cert, NID_netscape_comment, NULL, NULL);
	bool is_barred = text && word_is((struct word){ (const char *)ASN1_STRING_get0_data(text),
							(size_t)ASN1_STRING_length(text) },
					 NO_MOUNT_COMMENT);

	ASN1_IA5STRING_free(text);
	return is_barred;
}

static int parse(X509_EXTENSION *ext, struct id_scope *ret)
{
	const ASN1_OCTET_STRING *der = X509_EXTENSION_get_data(ext);
	const unsigned char *pos = ASN1_STRING_get0_data(der), *end = pos + ASN1_STRING_length(der);
	ASN1_UTF8STRING *text = d2i_ASN1_UTF8STRING(NULL, &pos, end - pos);
	int err = -EINVAL;

	if (text && pos == end)
		err = id_scope_parse((struct word){ (const char *)ASN1_STRING_get0_data(text),
						    (size_t)ASN1_STRING_length(text) },
				     ret);
	ASN1_UTF8STRING_free(text);
	return err;
}

int cert_scope_get(const X509 *cert, struct id_scope *ret)
{
	X509_EXTENSION *found = NULL;

	for (int i = 0; i < X509_get_ext_count(cert); i++) {
		if (!is_scope(X509_get_ext(cert, i)))
			continue;
		if (found)
			return -EINVAL;
		found = X509_get_ext(cert, i);
	}
	return found ? parse(found, ret) : -ENOENT;
}

int cert_scope_verify(int is_ok, X509_STORE_CTX *ctx)
{
	const X509 *cert = X509_STORE_CTX_get_current_cert(ctx);

	if (is_ok || X509_STORE_CTX_get_error(ctx) != X509_V_ERR_UNHANDLED_CRITICAL_EXTENSION ||
	    X509_STORE_CTX_get_error_depth(ctx))
		return is_ok;
	for (int i = 0; i < X509_get_ext_count(cert); i++) {
		X509_EXTENSION *ext = X509_get_ext(cert, i);

		if (X509_EXTENSION_get_critical(ext) && !X509_supported_extension(ext) &&
		    !is_scope(ext))
			return 0;
	}
	X509_STORE_CTX_set_error(ctx, X509_V_OK);
	return 1;
}
