#!/bin/bash
# flags: slow timeout=240
# The Debian package has the required files and passes lintian. systemd accepts its units, and the
# broker accepts its settings. A purge deletes no data without confirmation. The archive builds and
# runs too.
. "$LIB/lib.sh"

# The result does not depend on TOPICFS_REFUSE, so run only once.
[ -z "${TOPICFS_REFUSE-}" ] || exit 0
need lintian

make -s -C "$SOURCE" deb DEBDIR="$CASE_DIR" >made 2>&1 || fail "$(tail -n 20 made)"
version=$("$TOPICFS" --version)
package=$(echo topicfs_*.deb)
assert_eq "$(cut -d ' ' -f 2 <<<"$version")" "$(dpkg-deb -f "$package" Version)"
assert_eq '' "$(lintian --allow-root "$package" 2>&1)" lintian

dpkg-deb -c "$package" | awk '!/^d/ && $6 !~ "/doc/" { print $1, $2, $6 }' >files
cat >wanted <<'END'
-rw-r--r-- root/root ./etc/topicfs/broker.conf
-rw-r--r-- root/root ./etc/topicfs/options
-rw------- root/root ./etc/topicfs/tokens
-rw-r--r-- root/root ./lib/systemd/system/topicfs-http.service
-rw-r--r-- root/root ./lib/systemd/system/topicfs-kafka.service
-rw-r--r-- root/root ./lib/systemd/system/topicfs.service
-rw-r--r-- root/root ./lib/systemd/system/topicfs@.service
-rwxr-xr-x root/root ./usr/bin/topicfs
-rwxr-xr-x root/root ./usr/libexec/topicfs/topicfs-bucket
-rwxr-xr-x root/root ./usr/libexec/topicfs/topicfs-http
-rwxr-xr-x root/root ./usr/libexec/topicfs/topicfs-kafka
-rwxr-xr-x root/root ./usr/libexec/topicfs/topicfs-mirror
-rw-r--r-- root/root ./usr/share/bash-completion/completions/topicfs
-rw-r--r-- root/root ./usr/share/lintian/overrides/topicfs
-rw-r--r-- root/root ./usr/share/man/man1/topicfs-http.1.gz
-rw-r--r-- root/root ./usr/share/man/man1/topicfs.1.gz
END
assert_same wanted files
dpkg-deb -I "$package" conffiles >files
printf '%s\n' /etc/topicfs/broker.conf /etc/topicfs/options /etc/topicfs/tokens >wanted
assert_same wanted files

# The unpacked programs run, and the man page has every option of `topicfs http`.
dpkg-deb -x "$package" root
mapfile -t images < <(sed -n 's/.*!\[.*\](\(.*\)).*/\1/p' "$SOURCE/README.md")
[ "${#images[@]}" -gt 0 ] || fail "the README has no image"
for file in README.md "${images[@]}" docs/README.md docs/operations/deploy.md \
	docs/internals/decisions/README.md examples/prometheus-alerts.yml; do
	assert_same "$SOURCE/$file" "root/usr/share/doc/topicfs/$file"
done
assert_eq "$version" "$(root/usr/bin/topicfs --version)"
zcat root/usr/share/man/man1/topicfs-http.1.gz | sed 's/\\-/-/g' >page
root/usr/bin/topicfs http --help | grep -o -e '--[a-z-]*' | sort -u >options
[ "$(wc -l <options)" -gt 5 ] || fail "no options: $(cat options)"
while read -r option; do
	[ "$option" = --help ] || grep -q -e "$option" page || fail "the page lacks $option"
done <options

# The broker's unit is the one from `make install`, plus a directory for its configuration.
sed 's|@BINDIR@|/usr/bin|; s|--data /var/lib/topicfs|& --dir /etc/topicfs|' \
	"$SOURCE/docs/topicfs.service.in" >wanted
assert_same wanted root/lib/systemd/system/topicfs.service
# Instances of the template share no mount, data directory or options file.
template=root/lib/systemd/system/topicfs@.service
assert_match 'broker --node %i --mount /srv/topicfs-%i --data /var/lib/topicfs-%i ' \
	"$(cat $template)"
assert_eq '' "$(grep -E '/(srv|lib|default)/topicfs([^-]|$)' $template || :)" "shared paths"
# The programs that the units name are not installed here.
mkdir units
for unit in topicfs.service topicfs@.service topicfs-http.service topicfs-kafka.service; do
	sed 's|/usr/bin/topicfs|/bin/true|' "root/lib/systemd/system/$unit" >"units/$unit"
	assert_eq '' "$(systemd-analyze verify --man=no "units/$unit" 2>&1)" "$unit"
	page=$(sed -n 's/^Documentation=man:\(.*\)(1)$/\1/p' "units/$unit")
	[ -e "root/usr/share/man/man1/$page.1.gz" ] || fail "$unit names the missing page $page"
done

# The file lists all settings. It is accepted as shipped, and with the defaults uncommented.
assert_eq "$("$TOPICFS" broker --help | grep -c '^  [a-z.]*=')" \
	"$(grep -c '^#[a-z.]*=' root/etc/topicfs/broker.conf)" settings
start_broker --dir root/etc/topicfs
make_topic t
cp "$T/t/config" wanted
sed -i 's/^#\([a-z.]*=.\)/\1/' root/etc/topicfs/broker.conf
restart_broker --dir root/etc/topicfs
assert_same wanted "$T/t/config"
stop_broker

make -s -C "$SOURCE" dist >made 2>&1 || fail "$(tail -n 20 made)"
mkdir archive
name=topicfs-$(dpkg-deb -f "$package" Version)-linux-$(dpkg --print-architecture)
tar -xf "$SOURCE/build/$name.tar.gz" --strip-components=1 -C archive
assert_eq "$version" "$(archive/bin/topicfs --version)"
assert_eq "$(printf '%s\n' topicfs-http.1 topicfs.1)" "$(LC_ALL=C ls archive/share/man/man1)"

# purge ANSWER: runs postrm with this debconf answer. "none" means that debconf is not installed.
purge() {
	mkdir -p data mnt
	touch data/journal
	rm -f confmodule
	[ "$1" = none ] || cat >confmodule <<-END
		db_fset() { :; }
		db_input() { return 30; }
		db_go() { :; }
		db_get() { RET=$1; }
	END
	sed "s|/usr/share/debconf|.|; s|^data=.*|data=data|; s|^mount=.*|mount=mnt|" \
		"$SOURCE/packaging/debian/topicfs.postrm" >postrm
	sh postrm purge
}
rm -r data
for answer in none false ''; do
	purge "$answer"
	[ -e data/journal ] || fail "the answer '$answer' deleted data"
	[ ! -e mnt ] || fail "the mount point is left"
done
purge true
[ ! -e data ] || fail "the data are left"
