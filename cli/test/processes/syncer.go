package processes

import (
	"path/filepath"
	"strings"
)

// SyncerOptions describe the syncer to run.
type SyncerOptions struct {
	Name string // the process's name
	Dir  string // the folder for its log
	// From is the source cluster, To the target.
	From, To *Cluster
	// Namespaces are the namespaces to replicate. If there are none, it replicates all that both
	// clusters have.
	Namespaces []string
	// Link is the network to both clusters. With nil, it connects directly.
	Link *Link
	// Flags are more flags for zankv-cdc sync.
	Flags []string
}

// NewSyncer describes a `zankv-cdc sync` for one direction; Start starts it. It gets the addresses
// of all nodes, and finds the leaders itself.
func NewSyncer(o SyncerOptions) *Process {
	namespaces := "all"
	if len(o.Namespaces) > 0 {
		namespaces = strings.Join(o.Namespaces, ",")
	}
	args := append([]string{"sync", "--source", strings.Join(o.From.GRPCAddrs(), ","), "--target", strings.Join(o.To.GRPCAddrs(), ","),
		"--namespace", namespaces, "--name", o.Name}, o.Flags...)
	if o.Link != nil {
		args = append(args, "--proxy", o.Link.Address())
	}
	return New(o.Name, filepath.Join(o.Dir, o.Name+".log"), o.From.CDC, args...)
}
