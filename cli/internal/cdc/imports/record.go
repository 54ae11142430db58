package imports

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/zankv/zankv/cli/internal/cdc/imports/source"
	"github.com/zankv/zankv/cluster/monitoring/health"
)

// record is the status in the mark of the namespace's first partition. Nodes report its health.Import.
type record struct {
	health.Import
	// Dir and Spools are the path and the id of the importer's spool.Dir.
	Dir    string `json:"dir"`
	Spools string `json:"spools"`
	// Stopped says that the importer has exited.
	Stopped bool          `json:"stopped,omitempty"`
	Shards  []shardRecord `json:"shards"`
}

type shardRecord struct {
	source.Shard
	progress
	// Fence is set while a cutover may have changed the master's settings.
	Fence *fence `json:"fence,omitempty"`
	// Heard is when the master last answered.
	Heard time.Time `json:"heard,omitzero"`
}

// progress says what all partitions have applied of a shard. Single partitions may be further.
type progress struct {
	Copy int64 `json:"copy"`
	// Keys counts the keys of the dump until it is Loaded.
	Keys   int64 `json:"keys"`
	Loaded bool  `json:"loaded"`
	// Offset lies between two transactions of the stream with ID. The next one begins in Database.
	ID       string `json:"id"`
	Offset   int64  `json:"offset"`
	Database int    `json:"database"`
	// Stale are the keys that lack changes from before Offset.
	Stale []staleKey `json:"stale,omitempty"`
}

func decodeRecord(status []byte) (r record, err error) {
	if err = json.Unmarshal(status, &r); err != nil {
		return r, fmt.Errorf("the record of the import can't be read: %w", err)
	}
	return r, nil
}
