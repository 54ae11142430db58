// Package feeds prints changefeeds for people and scripts. `zankv-cdc changefeed` and `checkpoint
// show` use it.
package feeds

import "github.com/zankv/zankv/cdc/changefeed/admin"

// Status is a changefeed's status as a node returns it.
type Status = admin.Status
