/* Everything that the object store's client and server parse. */
#include "programs/bucket/aws/profile.h"
#include "programs/bucket/aws/s3_text.h"
#include "shared/bucket/message.h"
#include "tests/lib/fixtures/fuzz.h"

#include <stdlib.h>

static void check_settings(const char *text, size_t len)
{
	struct bucket_settings s = { .url = "s3://b", .region = "r" };
	char sentence[SENTENCE_MAX];
	struct s3_address a;

	for (unsigned i = 0; i < BUCKET_SETTING_CNT; i++)
		if (bucket_setting_set(&bucket_setting_table[i], &s, text, len, sentence))
			CHECK(*sentence);
	if (!len || bucket_url_directory(s.url))
		return;
	s3_address_init(&a, &s);
	CHECK(*a.name && !strchr(a.origin, '@'));
	CHECK(!*a.prefix || a.prefix[strlen(a.prefix) - 1] == '/');
}

static void check_messages(const uint8_t *data, size_t len)
{
	uint8_t bytes[BUCKET_REQUEST_LEN] = { 0 };
	struct bucket_response response;
	struct bucket_request request;

	memcpy(bytes, data, MIN(len, sizeof(bytes)));
	if (!bucket_request_decode(bytes, &request))
		CHECK(strlen(request.key) <= BUCKET_KEY_MAX && request.op < BUCKET_OP_CNT);
	if (!bucket_response_decode(bytes, &response))
		CHECK(response.err <= 0 && strlen(response.why) < sizeof(response.why));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	struct buf text = { .data = (uint8_t *)fuzz_copy(data, len), .len = len }, keys = { 0 };
	struct access_keys access;
	struct s3_page page;

	check_settings((char *)text.data, len);
	check_messages(data, len);
	if (!s3_page_decode(&text, "p/", "k", &keys, &page))
		for (char *k = (char *)keys.data; k < (char *)keys.data + keys.len;
		     k += strlen(k) + 1)
			CHECK(*k == 'k' && !strstr(k, "/../") && !strchr(k, '\n'));
	if (!profile_find(&text, "p", "region", access.id))
		CHECK(*access.id && !strpbrk(access.id, "\r\n"));
	if (!profile_decode_process(&text, &access) || !profile_decode_role(&text, &access))
		CHECK(*access.id && !strpbrk(access.id, "\r\n") && !strpbrk(access.token, "\r\n"));
	buf_fini(&keys);
	buf_fini(&text);
	return 0;
}
