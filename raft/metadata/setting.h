/*
 * Settings with names: what topics (raft/metadata/topic_config.h), groups
 * (raft/metadata/group_config.h) and the broker (daemon/config/config.h) share.
 *
 * A table of struct setting describes the settings; their values live in a struct of int64_t
 * fields (and char * for texts) at setting->field. Text comes from people: what does not parse is
 * refused with one sentence that names the setting, what it got and what it takes.
 */
#ifndef TOPICFS_RAFT_SETTING_H
#define TOPICFS_RAFT_SETTING_H

#include "lib/base/assert.h"
#include "lib/base/buf.h"
#include "lib/base/sentence.h"

enum setting_type {
	SETTING_NUM,	/* a decimal number from min to max */
	SETTING_RATIO,	/* 0 to 1; the value is in millionths */
	SETTING_CHOICE, /* one of choices; the value is its index */
	SETTING_TEXT,	/* any text without a line feed, at most max bytes */
};

enum setting_unit { UNIT_COUNT, UNIT_BYTES, UNIT_MS, UNIT_MINUTES, UNIT_HOURS };

/* Which of two values deletes, exposes or leaves unsynced less. */
enum setting_safer {
	SAFER_NEITHER,
	SAFER_LOWER,
	SAFER_HIGHER,	      /* -1 means no limit, and is the highest */
	SAFER_HIGHER_OR_AUTO, /* 0 means automatic, and counts as the highest */
	SAFER_CLEANUP,	      /* only the kinds of cleanup that both values have */
};

#define RATIO_ONE 1000000

struct setting {
	const char *name;
	enum setting_type type;
	int64_t min, max, def;	    /* of NUM; CHOICE: def only; TEXT: max only, no default */
	const char *const *choices; /* ends with NULL */
	size_t field;		    /* offset of the value in the owner's struct */
	const char *help;	    /* one line, ends without a full stop */
	const char *const
		*aliases;   /* CHOICE: pairs of what is taken, too, and what it means; NULL */
	bool is_nonzero;    /* NUM: 0 is out of bounds */
	bool is_optional;   /* the broker's setting has no value unless it is set */
	bool is_not_kafkas; /* Kafka's topics do not have it */
	enum setting_unit unit;
	uint8_t since;			  /* the wire version that introduced it */
	uint8_t override, override_since; /* see DYNAMIC() in setting_table.h */
	enum setting_safer safer;	  /* see SHARED() there */
	const char *broker_name;	  /* of the broker setting that is its default, or NULL */
	const char *page;		  /* the manual's section about it, or NULL */
};

/* These initialize the type, the unit, the range and the default. */
#define AS_NUM(of, low, high, value)                                                               \
	.type = SETTING_NUM, .unit = UNIT_##of, .min = (low), .max = (high), .def = (value)
#define AS_RATIO(value) .type = SETTING_RATIO, .def = (value)
#define AS_TEXT(len) .type = SETTING_TEXT, .max = (len)
#define AS_CHOICE_OF(value, list) .type = SETTING_CHOICE, .choices = (list), .def = (value)
#define AS_CHOICE(value, ...) AS_CHOICE_OF(value, ((const char *const[]){ __VA_ARGS__, NULL }))
#define AS_BOOL(value) AS_CHOICE_OF(value, setting_booleans)

/* The milliseconds in one unit of a duration, or 0. */
static inline int64_t setting_unit_ms(const struct setting *s)
{
	return s->unit == UNIT_HOURS	 ? 3600000
	       : s->unit == UNIT_MINUTES ? 60000
					 : s->unit == UNIT_MS;
}

/* How many settings are set among those from `first` to `end`. */
static inline unsigned setting_count(const bool *set, unsigned first, unsigned end)
{
	unsigned cnt = 0;

	while (first < end)
		cnt += set[first++];
	return cnt;
}

/* The choices "false" and "true". */
extern const char *const setting_booleans[];

/* A name or a value that is known but refused, and why. */
struct setting_refusal {
	const char *name;  /* of the setting */
	const char *value; /* NULL: every value */
	const char *why;   /* follows "NAME: " or "NAME=VALUE: " */
};

/*
 * Parses the len bytes of a value of NUM, RATIO or CHOICE; of TEXT only the length is checked and
 * *ret is 0. -EINVAL with a sentence.
 */
MUST_CHECK int setting_parse(const struct setting *s, const char *text, size_t len, int64_t *ret,
			     char ret_sentence[SENTENCE_MAX]);
/* Whether a value (from a stored command, say) is within the table's bounds. Not of TEXT. */
bool setting_is_valid(const struct setting *s, int64_t value);
/* Appends "name=value\n". text is the value of a TEXT; NULL: empty. */
void setting_print(const struct setting *s, int64_t value, const char *text, struct buf *out);
/* Appends what the setting takes: "-1 to 100", "0 | 1 | all" or "text". */
void setting_print_bounds(const struct setting *s, struct buf *out);
/* The index of the setting of that name, or -1. */
int setting_find(const struct setting *table, size_t cnt, const char *name, size_t len);
/* The refusal for that name and value, or NULL. */
const struct setting_refusal *setting_find_refusal(const struct setting_refusal *table, size_t cnt,
						   const char *name, size_t name_len,
						   const char *value, size_t value_len);

/*
 * The sentence for a name that is not in the table: why it is refused, or which name may have been
 * meant. -EINVAL.
 */
int setting_refuse_unknown(const struct setting *table, size_t cnt,
			   const struct setting_refusal *refusals, size_t refusal_cnt,
			   const char *name, size_t len, char ret_sentence[SENTENCE_MAX]);

/*
 * How far apart two names are: insertions, deletions, changes and swaps of neighbours. Names
 * longer than 63 bytes are compared by their first 63.
 */
unsigned setting_distance(const char *a, size_t a_len, const char *b, size_t b_len);
/*
 * The name of the table that is nearest to the given one, or NULL where none is near enough to
 * have been meant (a third of the letters wrong, at least one may be).
 */
const char *setting_nearest(const struct setting *table, size_t cnt, const char *name, size_t len);

/* One "name=value" line, spaces and tabs around both cut off. Everything is borrowed. */
struct setting_line {
	const char *name, *value;
	size_t name_len, value_len;
};

/*
 * Takes the next line that is neither blank nor a comment (first character '#') from the text at
 * *pos, and moves *pos behind it. A line ends with a line feed, a carriage return or both, and may
 * begin with a byte-order mark. 1: a line; 0: the end; -EINVAL with a sentence: a line that has no
 * '=' or no name, or holds a NUL byte; a text in UTF-16.
 */
MUST_CHECK int setting_next_line(const char *text, size_t len, size_t *pos,
				 struct setting_line *ret, char ret_sentence[SENTENCE_MAX]);

/* The settings of topics, or those of groups. */
struct setting_rules {
	const struct setting *table;
	unsigned cnt; /* at most UINT8_MAX */
	const struct setting_refusal *refusals;
	unsigned refusal_cnt;
	/* Checks the value of a TEXT. Returns 0, or -EINVAL with a message. */
	int (*check_text)(unsigned setting, const char *text, size_t len, char *ret_sentence);
};

struct setting_change {
	unsigned setting; /* its index in the table */
	bool reset;	  /* "name=": back to the default */
	int64_t num;	  /* after a reset of num.partitions, the default */
	/* Borrowed. The value of a TEXT, or else the spelling of a topic's setting. */
	const char *text;
	size_t text_len; /* 0: none */
};

/* Parses one line. Fails with -EINVAL and a message, like the next two functions. */
MUST_CHECK int setting_change_parse(const struct setting_rules *rules, const struct setting_line *l,
				    struct setting_change *ret, char ret_sentence[SENTENCE_MAX]);
/* Parses the lines of a write to `config`, either all or none. The changes are in the order of the
 * table, and the last line about a setting wins. *ret_cnt may be 0. */
MUST_CHECK int setting_changes_parse(const struct setting_rules *rules, const char *text,
				     size_t len, struct setting_change *ret_changes,
				     unsigned *ret_cnt, char ret_sentence[SENTENCE_MAX]);
/* Checks a change that was not parsed here, such as one from a stored command. */
MUST_CHECK int setting_change_check(const struct setting_rules *rules,
				    const struct setting_change *change,
				    char ret_sentence[SENTENCE_MAX]);

static inline int64_t *setting_num(const struct setting *s, void *values)
{
	PRE(s->type != SETTING_TEXT);
	return (int64_t *)((char *)values + s->field);
}

static inline int64_t setting_get_num(const struct setting *s, const void *values)
{
	PRE(s->type != SETTING_TEXT);
	return *(const int64_t *)((const char *)values + s->field);
}

#endif
