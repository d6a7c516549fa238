#!/bin/sh
# Copies a topic into another: keys, headers, tombstones and timestamps, record by record. It is one
# cat; the rest is this comment.
#
#   mkdir mnt/topics/orders-copy
#   examples/copy.sh mnt/topics/orders mnt/topics/orders-copy
#
# all.json without a position is a range of everything, so cat ends. Each object names the topic
# that it is from, so the copy may have another number of partitions: a record goes where its key
# belongs. Records without a key stay together with the others of their partition, and in order.
# To follow instead of ending, read all@earliest.json.
#
# Where it fails, a part has been copied: the disk is full, a record is refused, or retention
# removed records before their turn came. Remove the copy (rmdir) and begin again; what retention
# has removed by then is not asked for any more.
cat "${1:?topic to copy from}/all.json" >>"${2:?topic to copy to}/all.json" || {
	echo "copy.sh: $2 is an incomplete copy; see the errors file in the mount" >&2
	exit 1
}
