package config

import (
	"errors"
	"fmt"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cluster/configfile"
	"github.com/zankv/zankv/cluster/meta"
)

// SyncRoleConfig configures a node that only sends the cluster's changes to another cluster.
type SyncRoleConfig struct {
	// LearnerRole is role_log_syncer for such a node, and empty for a node that holds data.
	LearnerRole string `json:"learner_role,omitempty"`
	// RemoteSyncCluster is the other cluster: addresses, host:port, of its placement drivers, or
	// of the gRPC ports of its data nodes.
	RemoteSyncCluster configfile.Addresses `json:"remote_sync_cluster,omitempty"`
	// RemoteSyncTLS says whether that cluster is reached with TLS. With nil the own cluster's mode decides.
	RemoteSyncTLS *bool `json:"remote_sync_tls,omitempty"`
	// SyncerNormalInit says that both clusters have the same content when the node starts. Then
	// there is no full sync.
	SyncerNormalInit bool `json:"syncer_normal_init,omitempty"`
}

func (c *SyncRoleConfig) validate() error {
	err := configfile.ValidateLearnerRole(c.LearnerRole)
	switch {
	case c.LearnerRole != "" && len(c.RemoteSyncCluster) == 0:
		err = errors.Join(err, errors.New("remote_sync_cluster is missing: give the address of the other cluster's placement driver, as in 10.1.0.1:18001"))
	case c.LearnerRole == "" && (len(c.RemoteSyncCluster) > 0 || c.SyncerNormalInit):
		err = errors.Join(err, fmt.Errorf(`remote_sync_cluster and syncer_normal_init are for nodes with "learner_role": %q`, meta.RoleLogSyncer))
	}
	remote, wanted := c.Remote()
	if c.RemoteSyncTLS != nil && *c.RemoteSyncTLS != *wanted {
		err = errors.Join(err, errors.New("remote_sync_cluster asks for TLS, and remote_sync_tls is false"))
	}
	for _, a := range remote {
		if _, _, aerr := hostPort("remote_sync_cluster", a); aerr != nil {
			err = errors.Join(err, aerr)
		}
	}
	return err
}

// Remote returns RemoteSyncCluster without schemes. tls is RemoteSyncTLS, or true after https://.
func (c *SyncRoleConfig) Remote() (addresses []string, tls *bool) {
	tls = c.RemoteSyncTLS
	for _, given := range c.RemoteSyncCluster {
		address, wanted := direct.HostPort(given)
		if addresses = append(addresses, address); wanted {
			tls = &wanted
		}
	}
	return addresses, tls
}
