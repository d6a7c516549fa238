#include "lib/record/deliver_at.h"

#include "lib/record/letter.h"

#include <stdio.h>

int64_t deliver_at_ms(const struct record *rec, char ret_why[JSON_TIME_WHY_LEN])
{
	const struct word text = record_last_header(rec, DELIVER_AT);
	bool is_number = false;
	int64_t ms = 0;

	*ret_why = '\0';
	if (!text.text || json_time_get(text.text, text.len, &ms, &is_number, ret_why))
		return 0;
	if (!is_number || !json_time_unit(ms))
		return ms;
	snprintf(ret_why, JSON_TIME_WHY_LEN, "seems to be in %s, not in milliseconds",
		 json_time_unit(ms));
	return 0;
}
