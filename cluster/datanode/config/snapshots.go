package config

import (
	"fmt"
	"regexp"

	"github.com/zankv/zankv/cluster/multiraft/transport"
)

// SnapshotConfig says how the files of partitions reach other nodes.
type SnapshotConfig struct {
	// SnapshotTransfer is "builtin", over the raft transport (default), or "rsync", if both nodes
	// say so.
	SnapshotTransfer string `json:"snapshot_transfer"`
	// DataRsyncModule is the module that serves data_dir on this machine's rsync daemon, which
	// listens on DataRsyncPort (default zanredisdb and 873).
	DataRsyncModule string `json:"data_rsync_module"`
	DataRsyncPort   int    `json:"data_rsync_port"`
	// RsyncLimit bounds what the node sends and receives, in KiB per second, with either transfer
	// (default 51200). 0 means no limit.
	RsyncLimit int64 `json:"rsync_limit"`
}

const (
	builtin = "builtin"
	rsync   = "rsync"
)

func defaultSnapshots() SnapshotConfig {
	return SnapshotConfig{SnapshotTransfer: builtin, DataRsyncModule: "zanredisdb", DataRsyncPort: 873, RsyncLimit: 51200}
}

// Module returns DataRsyncModule if rsync is to be used, or "".
func (s *SnapshotConfig) Module() string {
	if s.SnapshotTransfer != rsync {
		return ""
	}
	return s.DataRsyncModule
}

var moduleName = regexp.MustCompile(`^[A-Za-z0-9_][A-Za-z0-9_.-]*$`)

func (s *SnapshotConfig) validate() (errs []error) {
	if s.SnapshotTransfer != builtin && s.SnapshotTransfer != rsync {
		errs = append(errs, fmt.Errorf("snapshot_transfer is %.40q: want %q or %q", s.SnapshotTransfer, builtin, rsync))
	}
	if !moduleName.MatchString(s.DataRsyncModule) {
		errs = append(errs, fmt.Errorf("data_rsync_module is %.40q: want letters, digits, _, . and - only", s.DataRsyncModule))
	}
	if s.DataRsyncPort < 1 || s.DataRsyncPort > 65535 {
		errs = append(errs, fmt.Errorf("data_rsync_port is %d: want 1 to 65535", s.DataRsyncPort))
	}
	if err := transport.CheckSnapshotLimit(s.RsyncLimit); err != nil {
		errs = append(errs, fmt.Errorf("rsync_limit is %w", err))
	}
	return errs
}
