# JSON Schema, Avro and Protobuf: validation, conversion to plain JSON, and compatibility.
FOLDERS += schema
PURE += schema
schema_SRC := canonical.c contract.c decimal.c plain.c schema.c sources.c
schema_USES := record schema/avro schema/json schema/proto
schema_TESTS := test_decimal.c
schema_CHECKS := schema_*

# Protobuf schemas and values.
FOLDERS += schema/proto
PURE += schema/proto
schema/proto_SRC := proto.c proto_builtin.c proto_decode.c proto_descriptor.c \
	proto_encode.c proto_lex.c proto_link.c proto_options.c proto_parse.c proto_print.c \
	proto_reads.c proto_rules.c proto_wire.c
schema/proto_TESTS := test_proto.c
schema/proto_USES := record schema
schema/proto_CHECKS := schema*

# JSON Schema.
FOLDERS += schema/json
PURE += schema/json
schema/json_SRC := json_schema.c json_schema_check.c json_schema_covers.c \
	json_schema_refs.c json_schema_same.c json_schema_value.c uri.c
schema/json_TESTS := test_json_schema.c
schema/json_USES := record schema
schema/json_CHECKS := schema*

# Avro schemas and values.
FOLDERS += schema/avro
PURE += schema/avro
schema/avro_SRC := avro.c avro_decode.c avro_encode.c avro_reads.c avro_value.c
schema/avro_TESTS := test_avro.c test_avro_plain.c
schema/avro_USES := record schema
schema/avro_CHECKS := schema*
