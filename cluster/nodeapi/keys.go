package nodeapi

import (
	"github.com/zankv/zankv/cluster/monitoring/tablestats"
	"github.com/zankv/zankv/cluster/partition/topkeys"
)

// KeyStats is the part of a partition's entry in /stats that shows keys.
type KeyStats struct {
	*TopLists
	Tables []tablestats.Table `json:"table_stats,omitzero"`
	// TablesCut says that the partition has more tables.
	TablesCut bool `json:"table_stats_cut,omitempty"`
	// Missing says why the other fields are left out.
	Missing string `json:"key_stats_missing,omitempty"`
}

// TopKeys is the answer to GET /topn/<namespace>.
type TopKeys struct {
	TopLists
	Missing   tablestats.Missing `json:"missing"`
	Elsewhere []string           `json:"elsewhere"`
}

// TopLists are the hot keys and the largest collections of one or more replicas.
type TopLists struct {
	Hot   []TopKey `json:"top_n_write_keys,omitzero"`
	Large []TopKey `json:"top_n_large_coll_keys,omitzero"`
	// Enabled says that they are tracked, Complete that no other collection is larger.
	Enabled  bool `json:"top_n_enabled"`
	Complete bool `json:"top_n_complete"`
}

// TopKey is a hot key or a large collection.
type TopKey struct {
	Name     string `json:"key"`
	Encoding string `json:"enc,omitempty"`
	// Length is that of the whole key, if Name is only its beginning.
	Length    int    `json:"key_bytes,omitempty"`
	Count     uint64 `json:"cnt"`
	Type      string `json:"type,omitempty"`
	Partition string `json:"partition"`
	// Tracked is the raw key, by which the node merges lists.
	Tracked topkeys.Key `json:"-"`
}
