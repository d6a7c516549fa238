/* Tests SCRAM with the example of RFC 7677, section 3, and with damaged copies of its messages. */
#include "programs/security/scram.h"

#include "lib/record/base64.h"

#include <setjmp.h>
#include <stdio.h>

#include <cmocka.h>

#define CLIENT_NONCE "rOprNGfwEbeRWgbNEkqO"
#define SERVER_NONCE "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0"
#define NONCE CLIENT_NONCE SERVER_NONCE
#define SALT "W22ZaJ0SNY7soEsUEjb6gQ=="
#define PROOF "dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ="
#define FINAL "c=biws,r=" NONCE ",p=" PROOF

static void assert_text(struct buf *b, const char *text)
{
	buf_put_u8(b, 0);
	assert_string_equal((char *)b->data, text);
	buf_fini(b);
	buf_init(b);
}

static struct scram begin(void)
{
	struct scram s = { .mechanism = SCRAM_SHA_256 };
	struct buf out = { 0 };

	assert_true(scram_take_first(&s, word_of("n,,n=user,r=" CLIENT_NONCE)));
	assert_string_equal(s.name, "user");
	assert_true(base64_get(&out, SALT, strlen(SALT)));
	s.offer = (struct access_scram){ .iterations = 4096, .salt_len = (uint8_t)out.len };
	memcpy(s.offer.salt, out.data, out.len);
	buf_reset(&out);
	scram_put_challenge(&s, word_of(SERVER_NONCE), &out);
	assert_text(&out, "r=" NONCE ",s=" SALT ",i=4096");
	return s;
}

static void test_the_example_of_rfc_7677(void **unused)
{
	struct scram s = begin();
	struct access_scram keys = s.offer;
	struct buf out = { 0 };

	assert_true(scram_take_final(&s, word_of(FINAL)));
	assert_true(scram_derive(SCRAM_SHA_256, word_of("Pencil"), &keys));
	assert_false(scram_verify(&s, &keys, &out));
	assert_true(scram_derive(SCRAM_SHA_256, word_of("pencil"), &keys));
	assert_true(scram_verify(&s, &keys, &out));
	assert_text(&out, "v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=");
	scram_fini(&s);
}

static void test_every_byte_of_the_final_message_matters(void **unused)
{
	struct scram s = begin();
	struct access_scram keys = s.offer;
	struct buf out = { 0 };

	assert_true(scram_derive(SCRAM_SHA_256, word_of("pencil"), &keys));
	scram_fini(&s);
	for (size_t i = 0; i < 2 * strlen(FINAL); i++) {
		char text[] = FINAL;

		text[i / 2] = (char)(i % 2 ? text[i / 2] ^ 1 : 0);
		s = begin();
		assert_false(scram_take_final(&s, word_of(text)) && scram_verify(&s, &keys, &out));
		scram_fini(&s);
	}
}

static void test_the_nonce_may_only_have_a_prefix(void **unused)
{
	struct scram s = begin();

	assert_false(scram_take_final(&s, word_of("c=biws,r=" CLIENT_NONCE ",p=" PROOF)));
	assert_false(scram_take_final(&s, word_of("c=biws,r=" NONCE "x,p=" PROOF)));
	assert_false(scram_take_final(&s, word_of("c=eSws,r=" NONCE ",p=" PROOF)));
	assert_true(scram_take_final(&s, word_of("c=biws,r=" CLIENT_NONCE NONCE ",p=" PROOF)));
	scram_fini(&s);
}

static void test_first_messages(void **unused)
{
	static const struct {
		const char *message, *name;
	} cases[] = {
		{ "y,,n=a=2Cb=3D,r=x,extension=1", "a,b=" },
		{ "n,a=anna,n=anna,r=x", "anna" },
		{ "n,a=root,n=anna,r=x", NULL },
		{ "p=tls-unique,,n=anna,r=x", NULL },
		{ "n,,m=required,n=anna,r=x", NULL },
		{ "n,,n=a=2,r=x", NULL },
		{ "n,,n=,r=x", NULL },
		{ "n,,n=anna,r=", NULL },
		{ "", NULL },
	};

	for (size_t i = 0; i < ARRAY_CNT(cases); i++) {
		struct scram s = { 0 };

		assert_int_equal(scram_take_first(&s, word_of(cases[i].message)), !!cases[i].name);
		if (cases[i].name)
			assert_string_equal(s.name, cases[i].name);
		scram_fini(&s);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_the_example_of_rfc_7677),
		cmocka_unit_test(test_every_byte_of_the_final_message_matters),
		cmocka_unit_test(test_the_nonce_may_only_have_a_prefix),
		cmocka_unit_test(test_first_messages),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
