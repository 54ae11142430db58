package meta

import "context"

// Usage tells how full the servers of the metadata store are.
type Usage struct {
	// Bytes is the size of the largest server's database file. UsedBytes is the part of the file
	// that is in use. The rest is free for new content, but only a defragmentation returns it to
	// the disk.
	Bytes, UsedBytes int64
	// QuotaBytes is the size at which the store refuses writes, 0 if there is no such limit.
	QuotaBytes int64
	// Alarms holds the names of etcd's active alarms: NOSPACE (it refuses writes), CORRUPT.
	Alarms []string
	// Members are the store's servers, by name.
	Members []Member
	// Unasked names what the store shows only to its administrator: "size", "alarms". Those fields are zero.
	Unasked []string
}

// Member is one of the servers of the metadata store.
type Member struct {
	// Name is the member's id, in hex, until it has started for the first time.
	Name string
	// Peers are the URLs at which the other members reach it, separated by commas.
	Peers string
	// Down says why the member doesn't work, or is empty.
	Down string
}

// Gauge reports the store's usage. Each call asks the store's servers.
type Gauge interface {
	Usage(ctx context.Context) (Usage, error)
}
