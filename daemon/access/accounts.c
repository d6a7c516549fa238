#include "daemon/access/accounts.h"

#include "lib/base/sort.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

struct account {
	const char *name; /* points into accounts.text */
	uint32_t uid, gid;
};

static int read_passwd(struct buf *out)
{
	int fd = open("/etc/passwd", O_RDONLY | O_CLOEXEC), r = 0;
	char piece[4096];
	ssize_t len;

	if (fd < 0 && errno != ENOENT)
		return -errno;
	while (fd >= 0 && !r && (len = read(fd, piece, sizeof(piece)))) {
		if (len > 0)
			buf_put(out, piece, (size_t)len);
		else if (errno != EINTR)
			r = -errno;
	}
	if (fd >= 0)
		close(fd);
	buf_put_u8(out, 0);
	return r ? r : buf_err(out);
}

static bool take_id(char **line, uint32_t *ret)
{
	const char *field = strsep(line, ":");
	size_t len = field ? strspn(field, "0123456789") : 0;
	unsigned long long id = len && !field[len] ? strtoull(field, NULL, 10) : UINT32_MAX;

	*ret = (uint32_t)id;
	return id < UINT32_MAX;
}

static int by_name_and_line(const void *a, const void *b)
{
	const struct account *x = a, *y = b;

	return order_str(a, b) ? order_str(a, b) : (x->name > y->name) - (x->name < y->name);
}

static int load(struct accounts *all)
{
	int r = read_passwd(&all->text);
	char *rest = r ? NULL : (char *)all->text.data;

	while (rest) {
		char *line = strsep(&rest, "\n");
		struct account a = { .name = strsep(&line, ":") };

		if (strsep(&line, ":") && take_id(&line, &a.uid) && take_id(&line, &a.gid))
			buf_put(&all->index, &a, sizeof(a));
	}
	buf_sort(&all->index, sizeof(struct account), by_name_and_line);
	return r ? r : buf_err(&all->index);
}

void accounts_fini(struct accounts *all)
{
	buf_fini(&all->text);
	buf_fini(&all->index);
}

int accounts_find(struct accounts *all, const char *name, uint32_t *ret_uid, uint32_t *ret_gid)
{
	const struct account key = { .name = name }, *first, *a;

	if (!all->is_loaded)
		all->err = load(all);
	all->is_loaded = true;
	if (all->err)
		return all->err;
	first = (const struct account *)all->index.data;
	a = first ? bsearch(&key, first, all->index.len / sizeof(key), sizeof(key), order_str)
		  : NULL;
	if (!a)
		return -ENOENT;
	/* As in the C library, the first line with a name wins. */
	while (a > first && !order_str(a - 1, a))
		a--;
	*ret_uid = a->uid;
	*ret_gid = a->gid;
	return 0;
}
