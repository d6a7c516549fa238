# JSON Schema, Avro and Protobuf: validation, conversion to plain JSON, and compatibility.
FOLDERS += lib/schema
PURE += lib/schema
lib/schema_SRC := canonical.c contract.c decimal.c plain.c schema.c sources.c
lib/schema_USES := lib/record lib/schema/avro lib/schema/json lib/schema/proto
lib/schema_TESTS := test_decimal.c
lib/schema_CHECKS := schema_*

# Protobuf schemas and values.
FOLDERS += lib/schema/proto
PURE += lib/schema/proto
lib/schema/proto_SRC := proto.c proto_builtin.c proto_decode.c proto_descriptor.c \
	proto_encode.c proto_lex.c proto_link.c proto_options.c proto_parse.c proto_print.c \
	proto_reads.c proto_rules.c proto_wire.c
lib/schema/proto_TESTS := test_proto.c
lib/schema/proto_USES := lib/record lib/schema
lib/schema/proto_CHECKS := schema*

# JSON Schema.
FOLDERS += lib/schema/json
PURE += lib/schema/json
lib/schema/json_SRC := json_schema.c json_schema_check.c json_schema_covers.c \
	json_schema_refs.c json_schema_same.c json_schema_value.c uri.c
lib/schema/json_TESTS := test_json_schema.c
lib/schema/json_USES := lib/record lib/schema
lib/schema/json_CHECKS := schema*

# Avro schemas and values.
FOLDERS += lib/schema/avro
PURE += lib/schema/avro
lib/schema/avro_SRC := avro.c avro_decode.c avro_encode.c avro_reads.c avro_value.c
lib/schema/avro_TESTS := test_avro.c test_avro_plain.c
lib/schema/avro_USES := lib/record lib/schema
lib/schema/avro_CHECKS := schema*
