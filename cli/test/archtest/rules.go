package archtest

// module is the prefix of the import paths of this repository.
const module = "github.com/zankv/zankv/"

// rows are the layers of the source tree from top to bottom. A package belongs to the row that
// names its folder or a folder above it. It may import packages of its own row and of later ones.
// All of cluster stands above all of cdc. deployments/manual/architecture.md has the same order.
var rows = [][]string{
	// Aliases of types that have moved. They are for other programs, so nothing here may import them.
	{"cdc/s3", "cluster/peer/intake", "cluster/peer/problem", "cluster/peer/replaypb", "replay/problem", "replay/replaypb"},

	{"cli/zankv-bench"},
	{"cli/test"},
	{"cli/zankv", "cli/placedriver", "cli/zankv-cdc", "cli/zankv-repair", "cli/backup", "cli/restore", "deployments/examples"},
	{"cli/internal"},

	{"cluster/local"},
	{"replay"},
	{"cluster/placedriver"},
	{"cluster/datanode"},
	{"cluster/resp"},
	{"cluster/peer"},
	{"cluster/nodeapi"},
	{"cluster/partition"},
	{"cluster/multiraft"},
	{"cluster/configfile"},
	{"cluster/meta"},
	{"cluster/auth"},
	{"cluster/command"},
	{"cluster/store"},
	{"cluster/engine"},
	{"cluster/monitoring"},
	{"cluster/memory"},
	{"wal"},

	{"cdc/sink"},
	{"cdc/verify"},
	{"cdc/kafka", "cdc/archive"},
	{"cdc/message"},
	{"cdc/changefeed"},
	{"cdc/feed"},
	{"cdc/client", "cdc/feed/feedpb"}, // the client needs the messages of the service that it finds nodes for
	{"conflict"},
	{"cdc/event", "backupfmt"},
	{"cdc/base"},
}

// barred lists the imports that the rows would allow, but that only tests may have. A name stands for
// all packages in and below a folder. A name that ends in "/." stands for the folder's own package.
var barred = []struct {
	from, to []string
	reason   string
}{
	{[]string{"cdc"}, []string{"cluster", "replay"}, "the change stream stands without the store"},
	{
		[]string{
			"cluster/resp/.", "cluster/resp/pubsub", "cluster/partition", "cluster/multiraft", "cluster/meta", "cluster/auth",
			"cluster/command", "cluster/store", "cluster/engine", "cluster/monitoring", "cluster/memory", "wal",
			"cdc/message", "cdc/changefeed/.",
		},
		[]string{
			"cluster/resp/psync", "cluster/peer", "cdc/sink", "cdc/verify", "cdc/kafka", "cdc/archive",
			"cdc/changefeed/worker", "cdc/changefeed/admin", "cdc/feed", "cdc/client",
		},
		"the core knows no reader of the feed, and no client of a cluster",
	},
	{
		[]string{"cluster/meta", "cluster/auth", "cluster/command/."}, []string{"cluster/command/script"},
		"this package builds without Lua and cgo",
	},
	{
		[]string{
			"cluster/meta", "cluster/multiraft/transport", "cluster/auth/access", "cluster/auth/audit",
			"cluster/auth/password", "cluster/command/rdb", "cluster/command/keyevent", "cluster/store/index",
		},
		[]string{"cluster/command/.", "cluster/store/.", "cluster/engine"},
		"this package works without commands and rows",
	},
	{[]string{"cluster/partition/intake"}, []string{"cluster/partition/."}, "intake is a part of a partition's leader"},
}

// unlinked lists what a package may not depend on, even through other packages. The names are as in barred.
var unlinked = []struct {
	from   string
	to     []string
	reason string
}{
	{
		"replay", []string{"cdc/sink/.", "cdc/sink/jetstream", "cdc/sink/parquet", "cdc/sink/redisstream", "cdc/kafka"},
		"programs that import it shouldn't need the other sinks' libraries",
	},
	{
		"cli/placedriver", []string{"cluster/datanode", "cluster/partition/.", "cluster/command/script"},
		"the driver runs no replica and no Lua",
	},
}

// importers lists who may import a dependency, given by a prefix of its import path. That is the
// one package that wraps it, and benchmarks that compare ZanKV with it. Tests may import it too, as
// a real peer, unless the rule is strict.
var importers = []struct {
	dependency string
	allowed    []string
	strict     bool // also for tests
}{
	{"C", []string{"cluster/engine/rocks", "cluster/command/script", "cli/zankv"}, true},
	{"github.com/linxGnu/grocksdb", []string{"cluster/engine/rocks"}, true},
	{"go.etcd.io/etcd/client/v3", []string{"cluster/meta/etcdmeta", "cli/test/bench/etcdload"}, false},
	{"go.etcd.io/etcd/server/v3", []string{"cluster/meta/etcdserver", "cli/test/bench/etcdload", "wal/walbench"}, false},
	{"github.com/segmentio/kafka-go", []string{"cdc/kafka", "deployments/examples"}, false},
	{"github.com/twmb/franz-go", []string{"cdc/kafka/kafkabench"}, false},
	{"golang.org/x/sys/cpu", []string{"cdc/base/multisha"}, false},
	{"github.com/minio/minio-go/v7", []string{"cdc/base/s3"}, false},
	{"github.com/nats-io", []string{"cdc/sink/jetstream"}, false},
	{"github.com/parquet-go", []string{"cdc/sink/parquet"}, false},
	{"github.com/redis/go-redis", []string{"cdc/sink/redisstream", "cli", "deployments/examples"}, false},
	{"github.com/BurntSushi/toml", []string{"cluster/placedriver/config"}, false},
	{"github.com/youzan/go-zanredisdb", []string{"cli/test/e2e"}, true},
	{"github.com/urfave/cli", []string{"cli"}, false},
	// Only the packages that assemble a process may choose an implementation.
	{module + "cluster/engine/rocks", []string{"cli", "cluster/local", "cluster/engine/rocks"}, false},
	{module + "cluster/engine/mem", []string{"cli", "cluster/local", "cluster/engine/mem"}, false},
	{module + "cluster/meta/etcdmeta", []string{"cli", "cluster/local", "cluster/meta/etcdmeta"}, false},
	{module + "cluster/meta/memmeta", []string{"cli", "cluster/local", "cluster/meta/memmeta"}, false},
}

// proxied are the Go clients that would connect to other nodes through the proxy named in the
// environment. Package direct makes clients that don't.
var proxied = []string{
	"grpc.NewClient", "grpc.Dial", "grpc.DialContext",
	"http.Client{}", "http.Transport{}", "http.DefaultClient", "http.DefaultTransport", "http.Get", "http.Head", "http.Post", "http.PostForm",
}

const direct = "cdc/base/direct"

// carriers are the folders whose gRPC connections carry events. messageSizes are the options for the
// size of a message there.
var (
	carriers     = []string{"cdc/feed/.", "cluster/resp/.", "cluster/datanode"}
	messageSizes = []string{"grpc.MaxCallRecvMsgSize", "grpc.MaxCallSendMsgSize", "grpc.MaxRecvMsgSize", "grpc.MaxSendMsgSize"}
)

// pure are packages whose results depend only on their arguments: no disk, network, randomness or
// clock. They may get times and durations as arguments. Their tests are free to use all of these.
var pure = []string{
	"cluster/command", "cluster/meta/placement", "cluster/store", "cdc/event", "cdc/base/database",
	"cluster/monitoring/health", "cluster/monitoring/slowness", "cluster/auth/acl", "conflict", "backupfmt",
}

// exempt are the packages below those that aren't pure: a script has a time limit, and the cache maps memory.
var exempt = []string{"cluster/command/script", "cluster/store/rowcache"}

// impure lists the packages that they may not import, impureCalls the functions that they may not
// use.
var (
	impure      = []string{"os", "net", "net/http", "math/rand", "math/rand/v2", "crypto/rand", "syscall"}
	impureCalls = []string{"time.Now", "time.Since", "time.Until", "time.After", "time.Sleep", "time.NewTimer", "time.NewTicker", "time.Tick"}
)
