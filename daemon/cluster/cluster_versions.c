/*
 * The wire versions of the other brokers, which decide whether a new format may be used.
 *
 * A broker learns a version in the handshake. It also saves the versions in a file, because a
 * broker that is down would otherwise count as the oldest version after a restart, and would
 * disable features that the cluster already uses. docs/internals/disk-format.md has the file's
 * format. Client-only mounts and new brokers have no such file, so a broker that has not connected
 * also counts as new enough to read the current metadata.
 */
#include "daemon/cluster/cluster_impl.h"

#include "base/hash.h"
#include "base/log.h"

#define VERSIONS_PATH "peer-versions"
#define VERSIONS_MAGIC 0x56504654U
#define MAGIC_LEN 4U
#define ENTRY_LEN 6U
#define HASH_LEN 8U

unsigned cluster_peer_version(const struct cluster *c, uint32_t node)
{
	const struct peer *p = cluster_peer(c, node);

	/* A peer that has not connected yet may run any version. */
	return p && p->self.version ? net_common_version(&c->self, &p->self) : WIRE_OLDEST;
}

static unsigned saved_version(const struct cluster *c, uint32_t node)
{
	const struct buf *saved = &c->versions;

	for (size_t pos = MAGIC_LEN; pos + ENTRY_LEN + HASH_LEN <= saved->len; pos += ENTRY_LEN)
		if (le32_load(saved->data + pos) == node)
			return le16_load(saved->data + pos + 4);
	return WIRE_OLDEST;
}

static bool has_connected(const struct cluster *c, uint32_t node)
{
	const struct peer *p = cluster_peer(c, node);

	return p && p->self.version;
}

/* The version of the peer's last handshake, even if that was before this process started. */
static unsigned last_version(const struct cluster *c, uint32_t node)
{
	return has_connected(c, node) ? cluster_peer_version(c, node) : saved_version(c, node);
}

static bool is_other_broker(const struct cluster *c, const struct metadata_broker *b)
{
	return b->node != c->self.node && b->duty != DUTY_REMOVED;
}

unsigned cluster_version(const struct cluster *c, uint32_t *ret_node)
{
	const struct metadata *md = metalog_state(c->host->meta);
	unsigned version = c->self.version;
	const struct metadata_broker *b;

	*ret_node = c->self.node;
	for (uint32_t i = 0; (b = metadata_broker_at(md, i)); i++) {
		unsigned common = last_version(c, b->node);

		if (!has_connected(c, b->node))
			common = MAX(common, metadata_wire_version(md));
		if (!is_other_broker(c, b) || common >= version)
			continue;
		version = common;
		*ret_node = b->node;
	}
	return version;
}

static bool is_intact(const struct buf *b)
{
	return b->len >= MAGIC_LEN + HASH_LEN && le32_load(b->data) == VERSIONS_MAGIC &&
	       le64_load(b->data + b->len - HASH_LEN) == hash_xxh3(b->data, b->len - HASH_LEN);
}

/* Leaves no entries if the file cannot be used. */
static void load(struct cluster *c)
{
	if (!store_read_file(c->host->store, VERSIONS_PATH, &c->versions) &&
	    is_intact(&c->versions))
		return;
	buf_fini(&c->versions);
	buf_put_le32(&c->versions, VERSIONS_MAGIC);
}

static void save(struct cluster *c)
{
	const struct metadata_broker *b;
	struct buf now = { 0 };
	int err;

	buf_put_le32(&now, VERSIONS_MAGIC);
	for (uint32_t i = 0; (b = metadata_broker_at(metalog_state(c->host->meta), i)); i++) {
		if (!is_other_broker(c, b))
			continue;
		buf_put_le32(&now, b->node);
		buf_put_le16(&now, (uint16_t)last_version(c, b->node));
	}
	if (!buf_err(&now))
		buf_put_le64(&now, hash_xxh3(now.data, now.len));
	if (buf_err(&now)) {
		buf_fini(&now);
		return;
	}
	buf_fini(&c->versions);
	c->versions = now;
	err = store_write_file(c->host->store, VERSIONS_PATH, now.data, now.len);
	if (err)
		LOG_AT(LOG_WARN, VERSIONS_PATH, err, "cannot be written");
}

void versions_step(struct cluster *c)
{
	const struct metadata_broker *b;
	bool has_changed = false;

	if (net_is_mount(c->self.node))
		return;
	if (!c->versions.len)
		load(c);
	for (uint32_t i = 0; (b = metadata_broker_at(metalog_state(c->host->meta), i)); i++)
		has_changed |= is_other_broker(c, b) &&
			       last_version(c, b->node) != saved_version(c, b->node);
	if (has_changed)
		save(c);
}
