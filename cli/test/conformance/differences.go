package conformance

// Difference is a command line whose reply intentionally differs from Redis's.
type Difference struct {
	Setup  []string // sent first; replies are ignored
	Line   string
	Ours   string // prefix of our reply
	Redis  string // prefix of Redis's reply
	Reason string
}

// stringDifferences are those of string commands and of the limits that all commands share.
var stringDifferences = []Difference{
	{Line: `exists "k"*65537`, Ours: "-ERR invalid key size", Redis: ":0",
		Reason: "keys are limited to 64 KiB"},
	{Line: `set k "v"*33554433`, Ours: "-ERR invalid value size", Redis: "+OK",
		Reason: "values are limited to 32 MiB"},
	{Line: `setrange k 33554432 x`, Ours: "-ERR string exceeds maximum allowed size (proto-max-bulk-len)", Redis: ":33554433",
		Reason: "Redis's own limit is 512 MB; the words are the same"},
	{Setup: []string{`set k "v"*33554432`}, Line: `append k x`, Ours: "-ERR string exceeds maximum allowed size (proto-max-bulk-len)", Redis: ":33554433",
		Reason: "Redis's own limit is 512 MB; the words are the same"},
	{Line: `setifeq k "" v`, Ours: ":1", Redis: "-ERR unknown command", Reason: "a command of ZanKV's own"},
	{Line: `plset a v b w a x`, Ours: "*3\r\n+OK\r\n+OK\r\n+OK\r\n", Redis: "-ERR unknown command", Reason: "a command of ZanKV's own"},
	{Setup: []string{`set k v`}, Line: `delifeq k v`, Ours: ":1", Redis: "-ERR unknown command", Reason: "a command of ZanKV's own"},
	{Setup: []string{`mset k v kk v l v`}, Line: `delprefix k`, Ours: ":2", Redis: "-ERR unknown command",
		Reason: "a command of ZanKV's own"},
	{Setup: []string{`set k v`}, Line: `stale.get k`, Ours: "$1", Redis: "-ERR unknown command", Reason: "a prefix of ZanKV's own"},
	// One script, so that the leader can't remove the key between the commands.
	{Line: `eval "redis.call('set',KEYS[1],'v','pxat',1) redis.call('get',KEYS[1]) return redis.call('dbsize')" 1 k`,
		Ours: ":1", Redis: ":0",
		Reason: "Redis removes an expired key when it comes across it; here the removal is an event, which the leader proposes once a second. Until then DBSIZE counts it, as Redis does until it comes across it"},
	{Line: `scan "0\x00"`, Ours: "-ERR invalid cursor", Redis: "*2", Reason: "Redis reads it as a C string"},
}

var stringNewer = []string{"client|no-touch", "client|setinfo", "setifeq", "delifeq", "plset", "getnolock", "stale.getversion", "stale.getexpired",
	"delex", "digest", "msetex", "delprefix", "increx", "client|capa"}
