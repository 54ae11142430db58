package metacache

import (
	"context"
	"time"

	"github.com/zankv/zankv/cdc/base/secure"
	"github.com/zankv/zankv/cluster/meta"
)

// A node never goes back to older modes of TLS. It saves the newest ones in PlacementFile, and writes
// them to a store that has older ones or none, as after a restore from a backup.

// tlsMark follows the cluster's id in PlacementFile while the modes need certificates. A release without
// TLS would serve the data in clear text. It takes the file for another cluster's, and doesn't start.
const tlsMark = " with TLS: this data needs a release that has it"

// newestTLS returns the modes that hold with a view of the store.
func (k *Cache) newestTLS(stored *meta.View) secure.Modes {
	modes := *k.tls.Load()
	if stored.TLS.Changed >= modes.Changed {
		modes = stored.TLS
	}
	if first := modes.Or(k.FirstTLS); modes.Changed == 0 && len(stored.Namespaces) == 0 && first.NeedCertificates() {
		modes = first
		modes.Changed = 1 // older than the modes that another node may remember of an emptied store
	}
	return modes
}

// CorrectTLS writes the modes to the store whenever it has older ones, until ctx ends.
func (k *Cache) CorrectTLS(ctx context.Context) error {
	views := k.Watch(ctx)
	var again <-chan time.Time
	for {
		select {
		case _, ok := <-views:
			if !ok {
				return nil
			}
		case <-again:
		}
		known, stored := *k.tls.Load(), k.Store.View()
		if stored.Revision == 0 || stored.TLS.Changed >= known.Changed {
			again = nil
			continue
		}
		err := k.SetTLS(ctx, known)
		if again == nil && ctx.Err() == nil {
			k.logger.Warn("etcd has older TLS modes than this node, or none: the node keeps its own, and stores them",
				"clients", known.Clients, "nodes", known.Nodes, "err", err)
		}
		again = time.After(retryMeta)
	}
}

// TLSModes returns the modes of TLS that are in force on this node.
func (k *Cache) TLSModes() secure.Modes { return k.tls.Load().Or(k.FirstTLS) }
