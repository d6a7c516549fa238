/* The paths in the archive, relative to its directory. packaging/tools/dist creates them. */
#ifndef TOPICFS_IO_BUNDLE_LAYOUT_H
#define TOPICFS_IO_BUNDLE_LAYOUT_H

/* These two directories contain copies of the launcher, one for each program. */
#define BUNDLE_BIN "/bin/"
#define BUNDLE_LIBEXEC "/libexec/topicfs/"
/* The real programs and their libraries. */
#define BUNDLE_PROGRAMS "/lib/bundled/"
/* A subdirectory of BUNDLE_PROGRAMS, for hosts without a suitable glibc. */
#define BUNDLE_GLIBC "glibc"

#endif
