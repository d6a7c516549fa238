#include "raft/metadata/upgrade.h"

#include "lib/base/fund.h"

#include <errno.h>

const struct node_version *upgrade_find(const struct upgrade_state *u, uint32_t node)
{
	for (uint32_t i = 0; i < u->node_cnt; i++)
		if (u->nodes[i].node == node)
			return &u->nodes[i];
	return NULL;
}

void upgrade_apply(struct upgrade_state *u, const struct node_version *v)
{
	uint32_t cnt = 0;

	if (!v->node) {
		u->version = MAX(u->version, v->version);
		return;
	}
	for (uint32_t i = 0; i < u->node_cnt; i++)
		if (u->nodes[i].node != v->node)
			u->nodes[cnt++] = u->nodes[i];
	u->node_cnt = cnt;
	if (!v->version)
		return;
	u->nodes = fund_realloc(u->nodes, ++u->node_cnt, sizeof(*u->nodes));
	for (; cnt && u->nodes[cnt - 1].node > v->node; cnt--)
		u->nodes[cnt] = u->nodes[cnt - 1];
	u->nodes[cnt] = *v;
}

void node_version_encode(const struct node_version *v, struct buf *out)
{
	buf_put_le32(out, v->node);
	buf_put_le64(out, v->incarnation);
	buf_put_le16(out, v->version);
	buf_put_u8(out, v->is_manual);
}

int node_version_decode(struct cursor *c, struct node_version *ret)
{
	uint8_t is_manual;

	ret->node = cur_get_le32(c);
	ret->incarnation = cur_get_le64(c);
	ret->version = cur_get_le16(c);
	is_manual = cur_get_u8(c);
	ret->is_manual = is_manual;
	if (is_manual > 1)
		c->err = -EBADMSG;
	return c->err;
}

void upgrade_encode(const struct upgrade_state *u, struct buf *out)
{
	buf_put_le16(out, u->version);
	buf_put_le32(out, u->node_cnt);
	for (uint32_t i = 0; i < u->node_cnt; i++)
		node_version_encode(&u->nodes[i], out);
}

int upgrade_decode(struct cursor *c, struct upgrade_state *ret)
{
	struct node_version v;
	uint32_t last = 0;

	ret->version = cur_get_le16(c);
	for (uint32_t cnt = cur_get_le32(c); cnt && !node_version_decode(c, &v); cnt--) {
		if (cnt > NODE_VERSIONS_MAX || v.node <= last || !v.version)
			return c->err = -EBADMSG;
		last = v.node;
		upgrade_apply(ret, &v);
	}
	return c->err;
}
