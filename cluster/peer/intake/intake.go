// Package intake has an alias for programs that import this path, because local.Options mentions
// Replication.
//
// Deprecated: Import github.com/zankv/zankv/cluster/partition/intake.
package intake

import "github.com/zankv/zankv/cluster/partition/intake"

// Replication is [intake.Replication].
type Replication = intake.Replication
