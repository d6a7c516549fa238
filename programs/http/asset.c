#include "programs/http/asset.h"

#include "lib/base/assert.h"

#include <string.h>

/* Embeds a file between two symbols. The path is relative to the top of the source tree. */
#define INCLUDE(name, file)                                                                        \
	__asm__(".section .rodata\n"                                                               \
		".global asset_" #name "\nasset_" #name ":\n"                                      \
		".incbin \"" file "\"\n"                                                           \
		".global asset_" #name "_end\nasset_" #name "_end:\n"                              \
		".byte 0\n.previous\n");                                                           \
	extern const char asset_##name[], asset_##name##_end[]

INCLUDE(openapi, "programs/http/openapi.json");
INCLUDE(index, "programs/http/console/index.html");
INCLUDE(style, "programs/http/console/style.css");
INCLUDE(icon, "programs/http/console/icon.svg");

/* A module of the console. gateway/http/console/NAME.js is served as /NAME.js. */
#define INCLUDE_SCRIPT(name) INCLUDE(name, "programs/http/console/" #name ".js")
#define SCRIPT(name)                                                                               \
	{ "/" #name ".js", "text/javascript; charset=utf-8", asset_##name, asset_##name##_end }

INCLUDE_SCRIPT(access);
INCLUDE_SCRIPT(acls);
INCLUDE_SCRIPT(api);
INCLUDE_SCRIPT(backup);
INCLUDE_SCRIPT(broker);
INCLUDE_SCRIPT(browse);
INCLUDE_SCRIPT(chart);
INCLUDE_SCRIPT(clicks);
INCLUDE_SCRIPT(dialog);
INCLUDE_SCRIPT(diff);
INCLUDE_SCRIPT(dom);
INCLUDE_SCRIPT(export);
INCLUDE_SCRIPT(format);
INCLUDE_SCRIPT(group);
INCLUDE_SCRIPT(groups);
INCLUDE_SCRIPT(json);
INCLUDE_SCRIPT(keys);
INCLUDE_SCRIPT(letters);
INCLUDE_SCRIPT(link);
INCLUDE_SCRIPT(linkcommands);
INCLUDE_SCRIPT(links);
INCLUDE_SCRIPT(linktables);
INCLUDE_SCRIPT(login);
INCLUDE_SCRIPT(main);
INCLUDE_SCRIPT(moves);
INCLUDE_SCRIPT(overview);
INCLUDE_SCRIPT(problems);
INCLUDE_SCRIPT(publish);
INCLUDE_SCRIPT(quotas);
INCLUDE_SCRIPT(record);
INCLUDE_SCRIPT(records);
INCLUDE_SCRIPT(redrive);
INCLUDE_SCRIPT(samples);
INCLUDE_SCRIPT(schemas);
INCLUDE_SCRIPT(search);
INCLUDE_SCRIPT(searchform);
INCLUDE_SCRIPT(settings);
INCLUDE_SCRIPT(signin);
INCLUDE_SCRIPT(tabs);
INCLUDE_SCRIPT(topic);
INCLUDE_SCRIPT(topics);
INCLUDE_SCRIPT(transactions);
INCLUDE_SCRIPT(trash);
INCLUDE_SCRIPT(users);
INCLUDE_SCRIPT(value);

static const struct asset assets[] = {
	{ "/", "text/html; charset=utf-8", asset_index, asset_index_end },
	{ "/style.css", "text/css; charset=utf-8", asset_style, asset_style_end },
	{ "/icon.svg", "image/svg+xml", asset_icon, asset_icon_end },
	{ "/api/v1/openapi.json", "application/json", asset_openapi, asset_openapi_end },
	SCRIPT(access),
	SCRIPT(acls),
	SCRIPT(api),
	SCRIPT(backup),
	SCRIPT(broker),
	SCRIPT(browse),
	SCRIPT(chart),
	SCRIPT(clicks),
	SCRIPT(dialog),
	SCRIPT(diff),
	SCRIPT(dom),
	SCRIPT(export),
	SCRIPT(format),
	SCRIPT(group),
	SCRIPT(groups),
	SCRIPT(json),
	SCRIPT(keys),
	SCRIPT(letters),
	SCRIPT(link),
	SCRIPT(linkcommands),
	SCRIPT(links),
	SCRIPT(linktables),
	SCRIPT(login),
	SCRIPT(main),
	SCRIPT(moves),
	SCRIPT(overview),
	SCRIPT(problems),
	SCRIPT(publish),
	SCRIPT(quotas),
	SCRIPT(record),
	SCRIPT(records),
	SCRIPT(redrive),
	SCRIPT(samples),
	SCRIPT(schemas),
	SCRIPT(search),
	SCRIPT(searchform),
	SCRIPT(settings),
	SCRIPT(signin),
	SCRIPT(tabs),
	SCRIPT(topic),
	SCRIPT(topics),
	SCRIPT(transactions),
	SCRIPT(trash),
	SCRIPT(users),
	SCRIPT(value),
};

const struct asset *asset_find(const char *path)
{
	for (size_t i = 0; i < ARRAY_CNT(assets); i++)
		if (!strcmp(assets[i].path, path))
			return &assets[i];
	return NULL;
}
