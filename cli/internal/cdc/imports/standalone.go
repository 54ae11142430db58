package imports

import (
	"context"
	"fmt"
	"maps"
	"time"

	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/peer/profile"
)

// makeStandalone lets the namespace answer like the single Redis that it replaces, because applications may name their
// keys differently in a cluster. It keeps a choice that was made before. Nodes of an earlier release refuse the
// setting, which doesn't stop the import.
func (o *Options) makeStandalone(ctx context.Context) {
	ns := o.Cluster.Profile(o.Namespace)
	own, err := ns.Export(ctx)
	if err == nil {
		if _, chosen := own.Settings[meta.SharedStandalone]; chosen {
			return
		}
		settings := map[string]profile.Setting{
			meta.SharedStandalone: {Time: time.Now().UnixMilli(), Digest: "true", Content: "true"},
		}
		maps.Copy(settings, own.Settings)
		own.Settings = settings
		err = ns.Merge(ctx, own, true)
	}
	if err != nil {
		o.Say(fmt.Sprintf("warning: unlike the source, the namespace may answer CLUSTER commands: %v. "+
			"Run placedriver ctl namespace set %s --standalone=true", err, o.Namespace))
		return
	}
	o.Say("the namespace has the setting standalone: like the source, it refuses CLUSTER commands")
}
