#include "daemon/report/certificates.h"

#include "daemon/cluster/cluster.h"
#include "daemon/mirrors/mirrors.h"
#include "lib/base/metrics.h"
#include "lib/base/rfc3339.h"
#include "lib/net/net.h"

#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <unistd.h>

#define DAY_S 86400
#define SOON_MS (30LL * DAY_S * 1000)

void owner_path_init(struct owner_path *p, const struct host *host, const char *fmt, ...)
{
	const struct broker_options *o = host->options;
	va_list args;
	int len;

	p->on = NULL;
	if (!net_is_mount(o->node))
		len = snprintf(p->text, sizeof(p->text), "brokers/%u", o->node);
	else if (o->name)
		len = snprintf(p->text, sizeof(p->text), "mounts/%.64s", o->name);
	else
		len = snprintf(p->text, sizeof(p->text), "mounts/%u", o->node);
	va_start(args, fmt);
	vsnprintf(p->text + len, sizeof(p->text) - (size_t)len, fmt, args);
	va_end(args);
}

static void report_one(const struct host *host, const struct cert_expiry *c,
		       const struct owner_path *owner, const char *user, struct health *h)
{
	static const char *const nouns[CERT_ROLE_CNT] = { "certificate", "intermediate authority",
							  "authority" };
	static const enum health_condition conditions[2][2] = {
		{ HEALTH_AUTHORITY_EXPIRING, HEALTH_AUTHORITY_EXPIRED },
		{ HEALTH_CERTIFICATE_EXPIRING, HEALTH_CERTIFICATE_EXPIRED },
	};
	char path[sizeof(owner->text) + sizeof(c->path) + 8], position[8] = "";
	char machine[HOST_NAME_MAX + 1] = "", end[RFC3339_LEN + 1];
	int64_t end_ms = c->end_s * 1000;
	bool has_expired = end_ms <= host->now_ms;

	if (c->idx)
		snprintf(position, sizeof(position), "#%u", c->idx + 1U);
	snprintf(path, sizeof(path), "%s:%s%s", owner->text, c->path, position);
	gethostname(machine, sizeof(machine) - 1);
	rfc3339_encode(end_ms, end);
	health_report(h, conditions[c->role == CERT_OWN][has_expired],
		      (struct health_object){ .path = path, .on = owner->on },
		      has_expired ? end_ms : 0, "the %s's %s %s%s%s in %s on %s %s at %.19sZ", user,
		      nouns[c->role], c->name, *c->hosts ? "@" : "", c->hosts, c->path, machine,
		      has_expired ? "expired" : "expires", end);
}

void certificates_report(const struct host *host, const struct cert_list *list,
			 const struct owner_path *owner, const char *user, struct health *h)
{
	for (unsigned i = 0; i < list->cnt && list->v[i].end_s * 1000 - host->now_ms < SOON_MS; i++)
		report_one(host, &list->v[i], owner, user, h);
}

struct link_scan {
	const struct host *host;
	struct health *health; /* NULL: only find end_s */
	int64_t end_s;
};

static void on_link(void *ctx, const char *link, const struct cert_list *list)
{
	struct link_scan *scan = ctx;
	struct acl_object on = mirrors_link_object(scan->host);
	struct owner_path owner;

	if (list->cnt)
		scan->end_s = MIN(scan->end_s, list->v->end_s);
	if (!scan->health)
		return;
	owner_path_init(&owner, scan->host, "/links/%s", link);
	owner.on = &on;
	certificates_report(scan->host, list, &owner, "link", scan->health);
}

void certificates_health(const struct host *host, struct health *h)
{
	const struct cert_list *own = host->cluster ? cluster_certs(host->cluster) : NULL;
	struct owner_path owner;

	owner_path_init(&owner, host, "%s", "");
	if (own)
		certificates_report(host, own, &owner, host_is_mount(host) ? "mount" : "broker", h);
	mirrors_list_certs(host->mirrors, on_link,
			   &(struct link_scan){ .host = host, .health = h });
}

static int64_t first_end(const struct cert_list *list, bool is_authority)
{
	const struct cert_expiry *c = list ? cert_list_first(list, is_authority) : NULL;

	return c ? c->end_s : INT64_MAX;
}

void certificates_metrics(const struct host *host, int64_t kafka_end_s, int64_t http_end_s,
			  struct buf *out)
{
	static const char *const labels[] = { "broker", "authority", "kafka", "http", "link" };
	const struct cert_list *own = host->cluster ? cluster_certs(host->cluster) : NULL;
	struct link_scan links = { .host = host, .end_s = INT64_MAX };
	int64_t ends[] = { first_end(own, false), first_end(own, true), kafka_end_s, http_end_s,
			   0 };
	bool has_family = false;

	mirrors_list_certs(host->mirrors, on_link, &links);
	ends[ARRAY_CNT(ends) - 1] = links.end_s;
	for (unsigned i = 0; i < ARRAY_CNT(ends); i++) {
		if (ends[i] == INT64_MAX)
			continue;
		if (!has_family)
			metrics_family(out, "topicfs_certificate_expiry_days", "gauge", "",
				       "Days until the first certificate of each kind expires.");
		has_family = true;
		buf_printf(out, "topicfs_certificate_expiry_days{of=\"%s\"} %lld\n", labels[i],
			   (long long)((ends[i] - host->now_ms / 1000) / DAY_S));
	}
}
