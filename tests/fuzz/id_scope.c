/* The restriction in a mount's certificate. A valid text survives printing and parsing. */
#include "lib/base/id_scope.h"
#include "tests/lib/fixtures/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	struct id_scope scope, again;
	struct buf text = { 0 };

	if (id_scope_parse((struct word){ (const char *)data, len }, &scope))
		return 0;
	CHECK(id_scope_admits(&scope, scope.uids.v[0].first, scope.gids.v[0].last));
	CHECK(!id_list_has(&scope.uids, ID_NO_USER) && !id_list_has(&scope.gids, ID_NO_GROUP));
	id_scope_print(&scope, &text);
	CHECK(!buf_err(&text) && text.len <= len);
	CHECK(!id_scope_parse((struct word){ (const char *)text.data, text.len }, &again));
	CHECK(!memcmp(&scope, &again, sizeof(scope)));
	buf_fini(&text);
	return 0;
}
