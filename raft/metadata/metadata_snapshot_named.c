/* The topics and groups of a snapshot. metadata_snapshot.c describes the format. */
#include "raft/metadata/metadata_state.h"

#include "lib/base/name.h"

#include <errno.h>

void metadata_put_topic(struct buf *out, const struct metadata_topic *t)
{
	unsigned cnt = setting_count(t->own.set, 0, TOPIC_SETTING_CNT);

	buf_put_word8(out, word_of(t->name));
	buf_put(out, t->id, 16);
	buf_put_le32(out, t->partition_cnt);
	buf_put_le32(out, t->uid);
	buf_put_le32(out, t->gid);
	buf_put_le16(out, t->mode);
	buf_put_le64(out, (uint64_t)t->created_ms);
	buf_put_le64(out, (uint64_t)t->config_ms);
	buf_put_le64(out, (uint64_t)metadata_stored_perms_ms(t));
	buf_put_u8(out, (uint8_t)cnt);
	for (unsigned i = 0; i < TOPIC_SETTING_CNT; i++) {
		struct setting_change c;

		if (!t->own.set[i])
			continue;
		topic_config_get(&t->own, i, &c);
		if (i == TOPIC_NUM_PARTITIONS)
			c.num = t->partition_cnt;
		metadata_put_change(out, &topic_rules, &c);
	}
	trash_state_encode(&t->trash, out);
}

void metadata_put_group(struct buf *out, const struct metadata_group *g)
{
	buf_put_word8(out, word_of(g->name));
	buf_put(out, g->id, 16);
	buf_put_le32(out, g->uid);
	buf_put_le32(out, g->gid);
	buf_put_le16(out, g->mode);
	buf_put_le64(out, (uint64_t)g->created_ms);
	buf_put_le64(out, (uint64_t)g->config_ms);
	buf_put_le64(out, (uint64_t)g->perms_ms);
	buf_put_u8(out, (uint8_t)setting_count(g->own.set, 0, GROUP_SETTING_CNT));
	for (unsigned i = 0; i < GROUP_SETTING_CNT; i++) {
		struct setting_change c = { .setting = (enum group_setting)i };

		if (!g->own.set[i])
			continue;
		if (group_setting_table[i].type == SETTING_TEXT) {
			c.text = g->own.dlq;
			c.text_len = strlen(c.text);
		} else {
			c.num = setting_get_num(&group_setting_table[i], &g->own);
		}
		metadata_put_change(out, &group_rules, &c);
	}
	trash_state_encode(&g->trash, out);
}

/* Whether metadata_put_group() would write it so: a text has no number, a number no text. */
static bool is_canonical(const struct setting *s, int64_t num, size_t text_len)
{
	return s->type == SETTING_TEXT ? !num : !text_len;
}

static int get_own(struct cursor *c, struct metadata_topic *t)
{
	char sentence[SENTENCE_MAX];
	unsigned cnt = cur_get_u8(c);

	if (cnt > TOPIC_SETTING_CNT)
		return -EBADMSG;
	for (unsigned i = 0; i < cnt; i++) {
		struct setting_change change;
		int err = metadata_get_change(c, &topic_rules, &change);

		if (err)
			return err;
		if (change.reset ||
		    (topic_settings[change.setting].type == SETTING_TEXT && change.num) ||
		    topic_change_check(&change, sentence) ||
		    setting_count(t->own.set, change.setting, TOPIC_SETTING_CNT) ||
		    (change.setting == TOPIC_NUM_PARTITIONS && change.num != t->partition_cnt))
			return -EBADMSG;
		topic_config_put(&t->own, &change);
		if (!t->own.set[change.setting])
			return -EBADMSG;
	}
	return 0;
}

/* Whether a key may be the next one of the catalog. */
static bool is_next(const struct catalog *c, const char *key)
{
	return !catalog_find(c, key) && catalog_after(c, key) == c->cnt;
}

static bool has_valid_home(const struct metadata *md, const struct metadata_topic *t)
{
	const char *home = metadata_topic_home(t);

	return !topic_name_check(home) && !metadata_find_home(md, home);
}

int metadata_get_topic(struct cursor *c, struct metadata *md, bool has_trash)
{
	struct metadata_topic *t = metadata_alloc(1, sizeof(*t));
	char sentence[SENTENCE_MAX];
	int err;

	metadata_get_str(c, TOPIC_NAME_MAX, t->name);
	cur_copy(c, 16, t->id);
	t->partition_cnt = cur_get_le32(c);
	t->uid = cur_get_le32(c);
	t->gid = cur_get_le32(c);
	t->mode = cur_get_le16(c);
	t->created_ms = (int64_t)cur_get_le64(c);
	t->config_ms = (int64_t)cur_get_le64(c);
	t->perms_ms = (int64_t)cur_get_le64(c);
	err = get_own(c, t);
	if (!err && has_trash)
		trash_state_decode(c, t->name, &t->trash);
	if (!err && (c->err || metadata_check_name(t->name, sentence) || metadata_is_zero(t->id) ||
		     !t->partition_cnt || t->partition_cnt > PARTITION_CNT_MAX || t->mode > 07777 ||
		     metadata_find_topic_id(md, t->id) || !has_valid_home(md, t) ||
		     !is_next(&md->topics, t->trash.key ?: t->name)))
		err = -EBADMSG;
	if (err) {
		metadata_free_topic(t);
		return err;
	}
	metadata_link_topic(md, t);
	metadata_classify(md, t, NULL);
	metadata_count_partitions(md, t, true);
	return 0;
}

static int get_group_own(struct cursor *c, struct metadata_group *g)
{
	char sentence[SENTENCE_MAX];
	unsigned cnt = cur_get_u8(c);

	if (cnt > GROUP_SETTING_CNT)
		return -EBADMSG;
	for (unsigned i = 0; i < cnt; i++) {
		struct setting_change change;
		int err = metadata_get_change(c, &group_rules, &change);

		if (err)
			return err;
		if (change.reset ||
		    !is_canonical(&group_setting_table[change.setting], change.num,
				  change.text_len) ||
		    setting_change_check(&group_rules, &change, sentence) ||
		    setting_count(g->own.set, change.setting, GROUP_SETTING_CNT))
			return -EBADMSG;
		group_config_put(&g->own, &change);
		if (!g->own.set[change.setting])
			return -EBADMSG;
	}
	return 0;
}

int metadata_get_group(struct cursor *c, struct metadata *md, bool has_trash)
{
	struct metadata_group *g = metadata_alloc(1, sizeof(*g));
	char sentence[SENTENCE_MAX];
	int err;

	metadata_get_str(c, GROUP_NAME_MAX, g->name);
	cur_copy(c, 16, g->id);
	g->uid = cur_get_le32(c);
	g->gid = cur_get_le32(c);
	g->mode = cur_get_le16(c);
	g->created_ms = (int64_t)cur_get_le64(c);
	g->config_ms = (int64_t)cur_get_le64(c);
	g->perms_ms = (int64_t)cur_get_le64(c);
	err = get_group_own(c, g);
	if (!err && has_trash)
		trash_state_decode(c, g->name, &g->trash);
	if (!err &&
	    (c->err || metadata_check_group_name(g->name, sentence) || metadata_is_zero(g->id) ||
	     g->mode > 07777 || group_changes_fit(g->name, &g->own, NULL, 0, sentence) ||
	     metadata_find_group_id(md, g->id) || !is_next(&md->groups, g->trash.key ?: g->name)))
		err = -EBADMSG;
	if (err)
		metadata_free_group(g);
	else
		metadata_link_group(md, g);
	return err;
}
