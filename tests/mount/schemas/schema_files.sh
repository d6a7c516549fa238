#!/bin/bash
# flags: follower remote thin
# A subject is a directory, and cp writes each version once. An invalid schema, or one that is
# incompatible with the previous version, is rejected with an error message. rm -r removes a subject
# that no topic uses.
. "$LIB/lib.sh"

start_broker
S=$MNT/schemas
printf '{"type":"object",\n "required":["item"],"properties":{"item":{"type":"string"}}}\n' >v1.json
sed 's/"required":\["item"\],//' v1.json >wider.json
sed 's/"item"\]/"item","n"]/' v1.json >narrower.json
printf '{"type":"record","name":"order","fields":[{"name":"item","type":"string"}]}' >order.avsc

(umask 027 && mkdir "$S/order")
assert_eq order "$(ls "$S")"
assert_eq 750 "$(stat -c %a "$S/order")"
assert_eq "" "$(ls "$S/order")"
cp v1.json "$S/order/1"
cmp v1.json "$S/order/1"
assert_eq "$(stat -c %s v1.json)" "$(stat -c %s "$S/order/1")"
assert_eq 1 "$(ls "$S/order")"
# Writing the same text again changes nothing, and a different text is rejected.
cp v1.json "$S/order/1"
assert_fails cp wider.json "$S/order/1"
assert_errors_line 'EEXIST .* schemas/order/1: version 1 already exists .*the next version is 2'

assert_fails cp narrower.json "$S/order/2"
reason='not backward compatible with version 1: .*"required" is more restrictive'
assert_errors_line "EPERM .* schemas/order/2: .*$reason"
assert_fails cp "$LIB/lib.sh" "$S/order/2"
assert_errors_line 'EBADMSG .* schemas/order/2: invalid JSON: '
echo '{"type":"strng"}' >bad.json
assert_fails cp bad.json "$S/order/2"
assert_errors_line 'EBADMSG .* schemas/order/2: schema/type: is not one of null, boolean'
assert_fails cp narrower.json "$S/order/1.check"
assert_errors_line 'EPERM .* schemas/order/1.check: .*"required" is more restrictive'
cp wider.json "$S/order/1.check"
assert_eq 1 "$(ls "$S/order")"
cp wider.json "$S/order/2"
echo compatibility=full >"$S/order/config"
assert_eq compatibility=full "$(cat "$S/order/config")"
assert_fails cp v1.json "$S/order/3"
assert_errors_line 'EPERM .* schemas/order/3: .*not (backward|forward) compatible'
assert_fails tee "$S/order/config" <<<compatibility=some
assert_errors_line 'EINVAL .* schemas/order/config: compatibility must be none'
assert_fails tee "$S/order/config" <<<compat=full
assert_errors_line 'EINVAL .* schemas/order/config: unknown setting "compat"; .* compatibility$'
assert_fails touch "$S/order/three"
assert_errors_line 'EPERM .* schemas/order/three: .*the next version is 3'

# A schema that is written in pieces takes effect once it is complete, before the final newline.
(head -c 30 wider.json && tail -c +31 wider.json) | dd bs=1 of="$S/order/3" status=none
head -c -1 wider.json | cmp - "$S/order/3"
assert_errno ENOENT stat "$S/order/4"
head -c 30 wider.json | dd of="$S/order/4" status=none 2>err || :
assert_errors_line 'EBADMSG .* schemas/order/4: .*incomplete: its 30 bytes'
assert_errno ENOENT stat "$S/order/4"

# Avro is detected from the text or from the file name.
mkdir "$S/shop.order-value" "$S/key"
cp order.avsc "$S/shop.order-value/1"
echo '{"type":"string"}' >"$S/key/1.avro"
cp -r "$S" copy
cmp order.avsc copy/shop.order-value/1
cp -r copy/shop.order-value copy/again
echo compatibility=none >copy/again/config
cp -r copy/again "$S/again"
diff -r copy/again "$S/again"
rm -r "$S/again"
# Copied versions must be restored in numeric order, which cp -r does not use.
for n in 2 10 11; do
	echo "{\"const\":$n}" >"copy/again/$n"
done
mkdir "$S/again"
echo compatibility=none >"$S/again/config"
# shellcheck disable=SC2046
cp $(ls -v copy/again/*) "$S/again"
diff -r copy/again "$S/again"
rm -r "$S/again"
assert_eq "id=4 subject=key version=1 format=avro size=18" "$(head -n 1 "$MNT/cluster/schemas")"
assert_eq 5 "$(grep -c . "$MNT/cluster/schemas")"

# A Protobuf schema is registered at close, although a prefix of it is valid too.
mkdir "$S/p"
printf 'message A {}\nmessage B { optional A a = 1; }\n' >p.proto
dd bs=1 if=p.proto of="$S/p/1" status=none
cmp p.proto "$S/p/1"
cp "$S/p/1.descriptor" "$S/p/2"
assert_eq 1 "$(grep subject=p "$MNT/cluster/schemas" | cut -d' ' -f1 | uniq | wc -l)"
assert_eq 2 "$(grep -c '^message' "$S/p/2")"
sed 's/optional A/optional int32/' p.proto >other.proto
assert_fails cp other.proto "$S/p/3"
assert_errors_line 'EPERM .* schemas/p/3: .*not backward compatible'
head -c 30 p.proto >part.proto
assert_fails cp part.proto "$S/p/3"
assert_errors_line 'EBADMSG .* schemas/p/3: '
rm -r "$S/p"

rm "$S/order/2"
assert_eq "1 3 config" "$(cd "$S/order" && echo *)"
assert_errno ENOTEMPTY rmdir "$S/order"
mkdir "$T/t"
assert_fails tee "$T/t/config" <<<schema=nobody
assert_errors_line 'EINVAL .* topics/t/config: schema=nobody: schemas/nobody has no version'
echo schema=order >"$T/t/config"
assert_fails rm -r "$S/order"
assert_errors_line 'EBUSY .* schemas/order/1: topic t has schema=order'
assert_eq "1 3 config" "$(cd "$S/order" && echo *)"
echo schema= >"$T/t/config"
rm -r "$S/order"
assert_eq "key shop.order-value" "$(cd "$S" && echo *)"
stop_broker

start_broker
assert_eq "key shop.order-value" "$(cd "$S" && echo *)"
cmp order.avsc "$S/shop.order-value/1"
stop_broker
