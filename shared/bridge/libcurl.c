#include "shared/bridge/libcurl.h"

#include <dlfcn.h>
#include <errno.h>
#include <openssl/crypto.h>

struct libcurl libcurl;

bool libcurl_load(struct refusal *r)
{
	void *library = dlopen("libcurl.so.4", RTLD_LAZY);
	bool good = library;

#define LIBCURL_FIND(name) good = good && (libcurl.name = dlsym(library, "curl_" #name));
	LIBCURL_FUNCTIONS(LIBCURL_FIND)
#undef LIBCURL_FIND
	if (!good)
		return refuse(r, ENOENT, "a thin client needs libcurl: %s", dlerror());
	/* The process may exit while the bridge's thread uses OpenSSL. */
	OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, NULL);
	return !libcurl.global_init(CURL_GLOBAL_DEFAULT) ||
	       refuse(r, ENOMEM, "cannot initialize libcurl");
}
