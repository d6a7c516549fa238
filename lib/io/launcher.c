/*
 * The archive's launcher. It executes the real program of the same name with the host's glibc if
 * that is new enough, and otherwise with the archive's. The arguments, the environment, the
 * descriptors and the process ID stay the same.
 *
 * It must run on a host without any C library, so it makes its system calls directly.
 */
#include "lib/io/bundle_layout.h"

#include <elf.h>
#include <fcntl.h>
#include <linux/limits.h>
#include <stddef.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

#define LINKS_MAX 40

#if defined(__x86_64__)
#define HOST_LOADER "/lib64/ld-linux-x86-64.so.2"
__asm__(".globl _start\n_start: mov %rsp, %rdi\n call launch\n"
	"system_call: mov %rdi, %rax\n mov %rsi, %rdi\n mov %rdx, %rsi\n mov %rcx, %rdx\n"
	" mov %r8, %r10\n mov %r9, %r8\n xor %r9d, %r9d\n syscall\n ret\n");
#elif defined(__aarch64__)
#define HOST_LOADER "/lib/ld-linux-aarch64.so.1"
__asm__(".globl _start\n_start: mov x0, sp\n bl launch\n"
	"system_call: mov x8, x0\n mov x0, x1\n mov x1, x2\n mov x2, x3\n mov x3, x4\n"
	" mov x4, x5\n mov x5, #0\n svc #0\n ret\n");
#else
#error "the archive supports only amd64 and arm64"
#endif

/* Returns the result or a negative errno. The sixth argument is always 0. */
long system_call(long number, long a, long b, long c, long d, long e);
/* The stack holds argc, the arguments, the environment and the auxiliary vector. */
[[noreturn]] void launch(long *stack);

struct path {
	char text[PATH_MAX];
	size_t len;
};

static size_t len_of(const char *text)
{
	size_t len = 0;

	while (text[len])
		len++;
	return len;
}

static bool starts_with(const char *text, const char *prefix)
{
	for (; *prefix; text++, prefix++)
		if (*text != *prefix)
			return false;
	return true;
}

[[noreturn]] static void fail(const char *message, const char *object)
{
	const char *const parts[] = { "topicfs: ", message, object, "\n" };

	for (size_t i = 0; i < sizeof(parts) / sizeof(*parts); i++)
		system_call(SYS_write, STDERR_FILENO, (long)parts[i], (long)len_of(parts[i]), 0, 0);
	for (;;)
		system_call(SYS_exit_group, 127, 0, 0, 0, 0);
}

/* Truncates the path to `len` bytes, and appends the text. */
static void put(struct path *p, size_t len, const char *text)
{
	if (len + len_of(text) >= sizeof(p->text))
		fail("the path of its directory is too long", "");
	for (p->len = len; *text; text++)
		p->text[p->len++] = *text;
	p->text[p->len] = 0;
}

static size_t name_pos(const struct path *p)
{
	size_t pos = p->len;

	while (pos && p->text[pos - 1] != '/')
		pos--;
	return pos;
}

/* Makes the path absolute, and follows links in its last component. A link to the archive's
 * directory stays in the path, so that a reload sees when it changes. */
static void resolve(const char *path, struct path *ret)
{
	char text[PATH_MAX];

	put(ret, 0, "");
	if (*path != '/' && system_call(SYS_getcwd, (long)text, sizeof(text), 0, 0, 0) > 0) {
		put(ret, 0, text);
		put(ret, ret->len, "/");
	}
	put(ret, ret->len, path);
	for (int i = 0; i < LINKS_MAX; i++) {
		long len = system_call(SYS_readlinkat, AT_FDCWD, (long)ret->text, (long)text,
				       sizeof(text) - 1, 0);

		if (len <= 0)
			break;
		text[len] = 0;
		put(ret, *text == '/' ? 0 : name_pos(ret), text);
	}
}

/* Derives the path of the real program from a path of this launcher. */
static bool find_program(const char *launcher, struct path *ret)
{
	const char *const directories[] = { BUNDLE_BIN, BUNDLE_LIBEXEC };
	struct path self;
	size_t pos;

	resolve(launcher, &self);
	pos = name_pos(&self);
	for (size_t i = 0; i < sizeof(directories) / sizeof(*directories); i++) {
		size_t len = len_of(directories[i]);

		if (pos < len || !starts_with(self.text + pos - len, directories[i]))
			continue;
		put(ret, 0, self.text);
		put(ret, pos - len, BUNDLE_PROGRAMS);
		put(ret, ret->len, self.text + pos);
		return !system_call(SYS_faccessat, AT_FDCWD, (long)ret->text, F_OK, 0, 0);
	}
	return false;
}

/* Returns N if the host has glibc 2.N. The loader contains the text for its --version since 2.33.
 * For an older loader, a substitute such as musl's, or none, the result is 0. */
static int host_glibc_minor(void)
{
	static const char marker[] = " release version 2.";
	long fd = system_call(SYS_openat, AT_FDCWD, (long)HOST_LOADER, O_RDONLY | O_CLOEXEC, 0, 0);
	long len = system_call(SYS_lseek, fd, 0, SEEK_END, 0, 0);
	long address = system_call(SYS_mmap, 0, len, PROT_READ, MAP_PRIVATE, fd);
	const char *text = (const char *)address; // NOLINT(performance-no-int-to-ptr)

	for (long pos = 0; address > 0 && pos + (long)sizeof(marker) < len; pos++) {
		const char *digits = text + pos + sizeof(marker) - 1;

		if (starts_with(text + pos, marker))
			return (digits[0] - '0') * 10 + digits[1] - '0';
	}
	return 0;
}

static const char *executed_path(char **env)
{
	while (*env)
		env++;
	for (const Elf64_auxv_t *a = (const void *)(env + 1); a->a_type != AT_NULL; a++)
		if (a->a_type == AT_EXECFN)
			return (const char *)a->a_un.a_val; // NOLINT(performance-no-int-to-ptr)
	return "";
}

[[noreturn]] static void execute(const char *path, char **argv, char **env)
{
	system_call(SYS_execve, (long)path, (long)argv, (long)env, 0, 0);
	fail("cannot execute ", path);
}

void launch(long *stack)
{
	long argc = stack[0];
	char **argv = (char **)(stack + 1), **env = argv + argc + 1;
	char *words[argc + 7], **word = words;
	struct path program, loader;

	/* After fexecve(), only /proc knows the path. */
	if (!find_program(executed_path(env), &program) &&
	    !find_program("/proc/self/exe", &program))
		fail("cannot find the rest of the unpacked archive; ",
		     "link to bin/topicfs instead of copying or renaming it");
	if (host_glibc_minor() >= __GLIBC_MINOR__)
		execute(program.text, argv, env);
	put(&loader, 0, program.text);
	put(&loader, name_pos(&loader), BUNDLE_GLIBC "/ld.so");
	*word++ = loader.text;
	*word++ = "--library-path";
	*word++ = "$ORIGIN/" BUNDLE_GLIBC;
	*word++ = "--argv0";
	*word++ = argc ? argv[0] : program.text;
	*word++ = program.text;
	for (long i = 1; i < argc; i++)
		*word++ = argv[i];
	*word = NULL;
	execute(loader.text, words, env);
}
