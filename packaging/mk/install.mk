# Installing and packaging.

PREFIX := /usr/local
DESTDIR :=
BINDIR := $(PREFIX)/bin
LIBEXECDIR := $(PREFIX)/libexec/topicfs
MANDIR := $(PREFIX)/share/man
COMPDIR := $(PREFIX)/share/bash-completion/completions
UNITDIR := $(PREFIX)/lib/systemd/system

.PHONY: install
install: setup ## install binaries, man pages, completion, unit; [PREFIX=/usr/local] [DESTDIR=]
	@$(MAKE) $(BUILD) all
	install -D -m 755 $(B)/topicfs "$(DESTDIR)$(BINDIR)/topicfs"
	install -D -m 755 $(B)/topicfs-http "$(DESTDIR)$(LIBEXECDIR)/topicfs-http"
	install -D -m 755 $(B)/topicfs-kafka "$(DESTDIR)$(LIBEXECDIR)/topicfs-kafka"
	install -D -m 755 $(B)/topicfs-bucket "$(DESTDIR)$(LIBEXECDIR)/topicfs-bucket"
	install -D -m 755 $(B)/topicfs-mirror "$(DESTDIR)$(LIBEXECDIR)/topicfs-mirror"
	install -D -m 644 -t "$(DESTDIR)$(MANDIR)/man1" docs/topicfs.1 docs/topicfs-http.1
	install -D -m 644 docs/topicfs.bash "$(DESTDIR)$(COMPDIR)/topicfs"
	sed 's|@BINDIR@|$(BINDIR)|g' docs/topicfs.service.in >$(B)/topicfs.service
	install -D -m 644 $(B)/topicfs.service "$(DESTDIR)$(UNITDIR)/topicfs.service"

.PHONY: uninstall
uninstall: ## remove the installed files; keeps data and settings
	rm -f "$(DESTDIR)$(BINDIR)/topicfs" "$(DESTDIR)$(LIBEXECDIR)/topicfs-http" \
		"$(DESTDIR)$(LIBEXECDIR)/topicfs-kafka" "$(DESTDIR)$(LIBEXECDIR)/topicfs-bucket" \
		"$(DESTDIR)$(LIBEXECDIR)/topicfs-mirror" "$(DESTDIR)$(MANDIR)/man1/topicfs.1" \
		"$(DESTDIR)$(MANDIR)/man1/topicfs-http.1" "$(DESTDIR)$(COMPDIR)/topicfs" \
		"$(DESTDIR)$(UNITDIR)/topicfs.service"

.PHONY: image
image: setup ## build the container image build/topicfs-image.tar; [ARCH=arm64]
	@packaging/tools/setup image
	@$(MAKE) $(BUILD) all
	@packaging/tools/image $(B) $(B)/topicfs-image.tar

.PHONY: image-index
image-index: setup ## build one image for amd64 and arm64, build/topicfs-index.tar
	@packaging/tools/setup image
	@for arch in $(ARCHES); do $(MAKE) $(BUILD) ARCH=$$arch all || exit; done
	@packaging/tools/image $(patsubst build-$(NATIVE),build,$(ARCHES:%=build-%)) \
		build/topicfs-index.tar

.PHONY: dist
dist: setup ## build build/topicfs-VERSION-linux-ARCH.tar.gz for this machine, or for [ARCH=arm64]
	@packaging/tools/setup dist
	@$(MAKE) $(BUILD) archive

.PHONY: archive
archive: all $(B)/launcher
	@packaging/tools/dist $(B) build

DEBDIR := .
RELEASE :=
.PHONY: deb
deb: ## build the Debian package topicfs_*.deb in [DEBDIR=.]; [ARCH=arm64] or [RELEASE=trixie]
ifneq ($(RELEASE),)
	@$(if $(CROSS),$(error RELEASE and ARCH cannot be combined))
	@packaging/tools/setup roots
	@packaging/tools/deb-for '$(RELEASE)' '$(DEBDIR)'
else
	@packaging/tools/setup build deb $(CROSS:%=cross-% qemu)
	@cd packaging && dh_clean
	@dir=$$(realpath -- '$(DEBDIR)') && cd packaging && DH_QUIET=1 DEB_RULES_REQUIRES_ROOT=no \
		$(CROSS:%=dpkg-architecture -a % -c) debian/rules binary DEBDIR="$$dir"
	@cd packaging && dh_clean
endif
