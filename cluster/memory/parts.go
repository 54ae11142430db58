package memory

import (
	"cmp"
	"math"
)

const (
	mib = 1 << 20
	gib = 1 << 30
)

// Parts holds the most bytes that each user of memory may take.
type Parts struct {
	// Limit is the bound of the process. Its Bytes are 0 if there is none.
	Limit Limit

	// The nodes of a process share these.
	BlockCache int64 // RocksDB's blocks
	Memtables  int64 // changes that RocksDB hasn't written into files; writes wait at this size
	Tables     int64 // indexes and filters of RocksDB's files
	Gathered   int64 // changes that are being gathered for RocksDB
	Scripts    int64 // Lua states

	// Each node has these.
	RowCache    int64
	Rankings    int64
	LogCache    int64
	LogIndex    int64
	Clients     int64 // commands, replies and state of all Redis connections
	Searches    int64 // results of large index queries
	Changefeeds int64
	Replay      int64 // changes from other clusters

	// Loans is what the caches may take beyond their parts, while the system has memory to spare.
	Loans Loans

	// Writes bounds the writes of one partition that aren't applied yet.
	Writes int64
	// Queue bounds the messages that wait for one other node.
	Queue int64
}

// unbounded is the usual size of a part that only the bound limits.
const unbounded = math.MaxInt64 / 4

// A rule says how a part follows from the bound.
type rule struct {
	size func(*Parts) *int64
	// key is the configuration's key for the part, if it has one.
	key string
	// The part gets share 128ths of the bound, but between least and usual.
	share, least, usual int64
	// grows lets the part exceed its usual size under a bound that the operator has set.
	grows bool
	// shared says that the nodes of a process have the part together.
	shared bool
}

var rules = []rule{
	{size: func(p *Parts) *int64 { return &p.BlockCache }, key: "rocksdb_opts.block_cache",
		share: 8, least: 8 * mib, usual: 128 * mib, grows: true, shared: true},
	{size: func(p *Parts) *int64 { return &p.Memtables }, share: 16, least: 16 * mib, usual: unbounded, shared: true},
	{size: func(p *Parts) *int64 { return &p.Tables }, share: 4, least: 4 * mib, usual: unbounded, shared: true},
	{size: func(p *Parts) *int64 { return &p.Gathered }, share: 2, least: 4 * mib, usual: 64 * mib, shared: true},
	{size: func(p *Parts) *int64 { return &p.Scripts }, share: 16, least: 16 * mib, usual: unbounded, shared: true},
	{size: func(p *Parts) *int64 { return &p.RowCache }, key: "row_cache_bytes",
		share: 8, least: 32 * mib, usual: 256 * mib, grows: true},
	{size: func(p *Parts) *int64 { return &p.Rankings }, share: 4, least: 2 * mib, usual: 128 * mib},
	{size: func(p *Parts) *int64 { return &p.LogCache }, share: 2, least: 2 * mib, usual: 64 * mib},
	{size: func(p *Parts) *int64 { return &p.LogIndex }, share: 1, least: 2 * mib, usual: 32 * mib, grows: true},
	{size: func(p *Parts) *int64 { return &p.Clients }, share: 24, least: 32 * mib, usual: 512 * mib, grows: true},
	{size: func(p *Parts) *int64 { return &p.Searches }, share: 8, least: 64 * mib, usual: 128 * mib},
	{size: func(p *Parts) *int64 { return &p.Changefeeds }, key: "changefeed_memory_bytes",
		share: 8, least: 8 * mib, usual: 256 * mib},
	{size: func(p *Parts) *int64 { return &p.Replay }, key: "replay_memory_bytes",
		share: 8, least: 8 * mib, usual: 256 * mib},
	{size: func(p *Parts) *int64 { return &p.Writes }, share: 4, least: 16 * mib, usual: 128 * mib},
	{size: func(p *Parts) *int64 { return &p.Queue }, share: 4, least: 16 * mib, usual: 64 * mib},
}

// OrUsual returns p with the usual size, that of a large machine, for each part that is 0.
func (p Parts) OrUsual() Parts {
	for _, r := range rules {
		*r.size(&p) = cmp.Or(*r.size(&p), r.usual)
	}
	return p
}
