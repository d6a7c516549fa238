#include "store/log/damage.h"

void damage_fini(struct damage *d)
{
	buf_fini(&d->places);
	buf_fini(&d->untold);
	*d = (struct damage){ 0 };
}

void damage_put(struct damage *d, uint64_t place, const char *object, const char *message)
{
	size_t len = strlen(object) + 1, message_len = strlen(message) + 1;

	for (size_t i = 0; i < d->places.len; i += 8)
		if (le64_load(d->places.data + i) == place)
			return;
	if (d->places.len == 8 * (size_t)DAMAGE_PLACES_MAX || buf_reserve(&d->places, 8) ||
	    buf_reserve(&d->untold, len + message_len)) {
		d->places.err = d->untold.err = 0;
		return;
	}
	buf_put_le64(&d->places, place);
	buf_put(&d->untold, object, len);
	buf_put(&d->untold, message, message_len);
	d->untold_cnt++;
}

void damage_forget(struct damage *d, size_t place_cnt)
{
	const char *text = (const char *)d->untold.data + d->told;
	unsigned keep = d->untold_cnt;

	PRE(place_cnt <= damage_place_cnt(d));
	keep -= (unsigned)(damage_place_cnt(d) - place_cnt);
	d->places.len = 8 * place_cnt;
	for (unsigned i = 0; i < 2 * keep; i++) /* each entry is an object name and a message */
		text += strlen(text) + 1;
	if (d->untold_cnt)
		d->untold.len = (size_t)(text - (const char *)d->untold.data);
	d->untold_cnt = keep;
}

void damage_take(struct damage *d, struct damage *from)
{
	size_t place = from->places.len - 8 * (size_t)from->untold_cnt;
	const char *object, *message;

	for (; damage_next(from, &object, &message); place += 8)
		damage_put(d, le64_load(from->places.data + place), object, message);
}

bool damage_next(struct damage *d, const char **ret_object, const char **ret_sentence)
{
	const char *text = (const char *)d->untold.data + d->told;

	if (!d->untold_cnt) {
		buf_reset(&d->untold);
		d->told = 0;
		return false;
	}
	*ret_object = text;
	*ret_sentence = text + strlen(text) + 1;
	d->told += strlen(text) + strlen(*ret_sentence) + 2;
	d->untold_cnt--;
	return true;
}
