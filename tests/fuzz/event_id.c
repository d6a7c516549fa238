/* A valid event ID, in either syntax, means the same after it is encoded with a topic's identity.
 */
#include "programs/http/consume/event_id.h"
#include "tests/lib/fixtures/fuzz.h"

#include <stdlib.h>

static void check_round_trip(struct event_id *id)
{
	struct buf text = { 0 };
	struct event_id again;

	id->instance = id->instance ?: 1;
	CHECK(event_id_is_known(id));
	event_id_encode(id, &text);
	buf_put_u8(&text, 0);
	CHECK(event_id_decode((const char *)text.data, &again));
	CHECK(again.instance == id->instance && again.is_all == id->is_all &&
	      !strcmp(again.base, id->base) && again.check == id->check);
	CHECK(again.checksum == id->checksum || (!id->is_all && id->check != CHECK_REPEAT));
	CHECK(again.partition == id->partition || id->check != CHECK_REPEAT);
	for (uint32_t i = 0; i < MAX(id->next.cnt, again.next.cnt); i++)
		CHECK(offsets_get(&again.next, i) == offsets_get(&id->next, i));
	offsets_fini(&again.next);
	text.data[text.len - 2] = 0;
	CHECK(!event_id_decode((const char *)text.data, &again));
	offsets_fini(&again.next);
	buf_fini(&text);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	char *text = fuzz_string(data, len);
	struct event_id id;

	if (event_id_decode(text, &id))
		check_round_trip(&id);
	offsets_fini(&id.next);
	free(text);
	return 0;
}
