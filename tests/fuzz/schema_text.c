/*
 * Fuzzes the header of a schema's file. The first byte is the length of the writes. However the
 * text is split, the scan must find the same header and kind, and each reference must be one line.
 */
#include "fusefs/write/schema_text.h"

#include "lib/schema/contract.h"
#include "tests/lib/fixtures/fuzz.h"

#include <stdlib.h>

static void check_word(struct word w, struct word text)
{
	CHECK(w.text >= text.text && w.text + w.len <= text.text + text.len);
	CHECK(!memchr(w.text, '\n', w.len) && !memchr(w.text, '\r', w.len) &&
	      !memchr(w.text, 0, w.len));
}

/* A contract keeps its stored form when a client sends back what it was served. */
static void check_contract(struct word json)
{
	struct buf room = { 0 }, stored = { 0 }, served = { 0 }, again = { 0 };
	char message[SENTENCE_MAX];
	struct contract c;

	if (!contract_parse(json, false, &room, &c, message)) {
		contract_encode(&c, &stored);
		c = contract_decode(stored.data, stored.len);
		contract_print(&c, &served);
		CHECK(!contract_parse((struct word){ (char *)served.data, served.len }, false,
				      &room, &c, message));
		contract_encode(&c, &again);
		CHECK(again.len == stored.len &&
		      (!again.len || !memcmp(again.data, stored.data, again.len)));
	}
	buf_fini(&room);
	buf_fini(&stored);
	buf_fini(&served);
	buf_fini(&again);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	struct schema_scan whole = { 0 }, pieces = { 0 };
	struct be_reference references[SCHEMA_DIRECT_MAX];
	struct be_schema_text sent = { 0 };
	struct be_why why = { 0 };
	struct word text;
	char *copy;

	if (len < 2)
		return 0;
	copy = fuzz_copy(data + 1, len - 1);
	text = (struct word){ copy, len - 1 };
	schema_scan_step(&whole, text, "");
	for (size_t end = 0; end < text.len;) {
		end = MIN(end + data[0] + 1, text.len);
		schema_scan_step(&pieces, (struct word){ copy, end }, "");
	}
	CHECK(whole.kind == pieces.kind && whole.header_len == pieces.header_len);
	if (!schema_scan_split(&whole, text, references, &sent, &why)) {
		CHECK(sent.text.len + whole.header_len == text.len);
		if (sent.contract.len)
			check_contract(sent.contract);
		for (uint32_t i = 0; i < sent.reference_cnt; i++) {
			check_word(references[i].name, text);
			check_word(references[i].subject, text);
		}
	}
	free(copy);
	return 0;
}
