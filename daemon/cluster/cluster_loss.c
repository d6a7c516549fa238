/* Determines what a broker's registration says about the records that it may have lost. */
#include "daemon/cluster/cluster_impl.h"

#include "lib/base/log.h"

void loss_describe(struct cluster *c, const struct metadata_broker *self, struct metadata_cmd *cmd)
{
	struct host *host = c->host;
	struct parts *all = host->parts;
	enum quorum_loss earlier = quorum_loss(host->meta, host->report.clean);

	if (self && self->incarnation >= c->lost) {
		c->lost = 0;
		c->has_lost_synced = false;
	}
	if (earlier == QUORUM_LOST_CACHE && !c->has_lost_cache) {
		LOG_AT(LOG_INFO, "cluster", 0,
		       "unsynced records may be missing: the last shutdown was unclean, and the "
		       "file system is not known to have stayed mounted");
		c->has_lost_cache = true;
		/* A corrupt journal may have had the only copy of synced records. */
		all->has_lost |= host->report.damaged > 0;
	}
	/* Only a lost cache explains an incomplete write without casting doubt on the disk. */
	all->has_lost |= all->has_torn_log && !c->has_lost_cache;
	if (all->has_lost || all->has_torn_log)
		c->lost = host->incarnation;
	c->has_lost_synced |= all->has_lost;
	/* This process may exit before the registration reaches a peer. */
	if (all->has_lost && quorum_on_lost(host->meta))
		LOG_AT(LOG_WARN, "cluster", 0, "cannot record that a replica has lost records");
	all->has_lost = all->has_torn_log = false;
	cmd->may_have_lost = c->lost || earlier != QUORUM_LOST_NOTHING;
	cmd->has_synced =
		cmd->may_have_lost && !c->has_lost_synced && earlier != QUORUM_LOST_SYNCED;
}
