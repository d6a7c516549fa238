# JSON Schema and Avro: validation and compatibility.
FOLDERS += schema
PURE += schema
schema_SRC := avro.c avro_decode.c avro_encode.c avro_reads.c avro_value.c canonical.c decimal.c \
	json_schema.c json_schema_check.c json_schema_covers.c json_schema_value.c plain.c \
	schema.c sources.c uri.c
schema_USES := record
schema_TESTS := test_avro.c test_avro_plain.c test_decimal.c test_json_schema.c
