package replay

import (
	"fmt"

	"github.com/zankv/zankv/cdc/client/replaypb"
)

// warnOfNoWayBack tells the operator at the start of a full sync if the target's log can't take it back. record is nil
// if the target keeps none.
func (s *Sink) warnOfNoWayBack(partition uint32, record *replaypb.SyncRecord) {
	why := record.GetNoWayBack()
	if record.GetNeedsBackup() {
		why = "the target's log has dropped the earlier values; only a backup of the target from before the sync, " +
			"with its archive, has them"
	}
	if why != "" {
		s.log.Warn("a full sync begins that has no way back if the source is lost before its end",
			"target_partition", fmt.Sprintf("%s-%d", s.namespace, partition), "why", why)
	}
}
