package kafka

import "github.com/zankv/zankv/cdc/changefeed"

// Names of the headers. All values are text. The package comment describes them.
const (
	HeaderCluster      = "cluster"
	HeaderNamespace    = "namespace"
	HeaderPartition    = "partition"
	HeaderFormat       = "format"
	HeaderType         = "type"
	HeaderPosition     = "position"
	HeaderSeq          = "seq"
	HeaderOf           = "of"
	HeaderPartOffset   = "part-offset"
	HeaderPartTotal    = "part-total"
	HeaderPrevPosition = "prev-position"
	HeaderChain        = "chain"
	HeaderHistory      = "history"
	HeaderTime         = "time"
	HeaderChangefeed   = "changefeed"
	HeaderEpoch        = "epoch"
	HeaderFounder      = "founder"
	HeaderTurn         = "turn"

	HeaderPartitions    = "partitions"
	HeaderPartitionHash = "partition-hash"
)

// typeFence is the header type of a record without content. It announces a new owner.
const typeFence = "fence"

// Prefixes of keys on a compacted topic that aren't Redis keys. A Redis key begins with its table's
// name, and never with a zero byte.
const (
	reservedPrefix = "\x00zankv/"
	partPrefix     = reservedPrefix + "part/"
	expiryPrefix   = reservedPrefix + "expiry/"
	rangePrefix    = reservedPrefix + "range/"
	// maxReservedKey bounds the size of such a prefix or key.
	maxReservedKey = 100
)

// stateFence is the key of a fence among records of state. Whoever copies these into a table deletes the
// row with this key, so it must be one that databases accept.
const stateFence = "zankv/fence"

func reservedKey(kind string) string { return reservedPrefix + kind }

// identity describes the source of a stream, as its records name it.
type identity struct {
	cluster, namespace string
	partition          uint32
	format             string
	changefeed         string
	epoch              uint64
	founder            string // see changefeed.Takeover
	turn               uint64
	fence              string // key of fences, if it isn't the usual one
	// spread names the topic and its partition, if the records of a partition of the namespace are
	// spread over several. Each of these may have the records of all partitions of the namespace.
	spread string
	// partitions and hash are the namespace's, if the stream shares its Kafka partition: see shared.go.
	partitions uint32
	hash       string
}

func identityOf(t *changefeed.Target) identity {
	id := identity{
		cluster: t.Cluster, namespace: t.Spec.Namespace, partition: t.Partition, format: string(t.Spec.Format),
		changefeed: t.Spec.ID, epoch: t.Epoch, founder: t.Spec.Founder(t.Cluster), turn: t.Spec.Turn(),
	}
	if shares(t) {
		id.partitions, id.hash = t.Partitions, t.Lineage.Hash
	}
	return id
}
