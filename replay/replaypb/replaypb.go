// Package replaypb has aliases for programs that import this path, because the methods of
// replay.Client mention its messages.
//
// Deprecated: Import github.com/zankv/zankv/cdc/client/replaypb.
package replaypb

import "github.com/zankv/zankv/cdc/client/replaypb"

// The messages of replay.Client.
type (
	AdoptRequest     = replaypb.AdoptRequest
	BeginRequest     = replaypb.BeginRequest
	Cursor           = replaypb.Cursor
	ForgetRequest    = replaypb.ForgetRequest
	Gap              = replaypb.Gap
	Node             = replaypb.Node
	OpenRequest      = replaypb.OpenRequest
	OpenResponse     = replaypb.OpenResponse
	Partition        = replaypb.Partition
	Position         = replaypb.Position
	Sender           = replaypb.Sender
	TopologyResponse = replaypb.TopologyResponse
)
