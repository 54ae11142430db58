package resp

import (
	"unsafe"

	"github.com/zankv/zankv/cluster/command"
)

// call is a command that couldn't be answered immediately, or one partition's share of it.
type call struct {
	command.Request
	ns        *Namespace
	partition int
	prefixed  bool     // the client sent the key with its namespace in front
	inspected bool     // the front end inspects the reply, so it has to be complete
	turn      uint64   // see pipelineEnd
	begun     int64    // start time: see meter. 0: not set yet; negative: recorded
	isLarge   bool     // a read whose reply is written in parts when its turn comes
	skip      bool     // the client wants no reply (CLIENT REPLY)
	sentAt    uint64   // by the clock of recentChanges, for a script whose reads are traced
	args      [][]byte // memory for a part's own arguments
	rest      []byte   // elements of a part's array that aren't gathered yet
	parts     []*call
	order     []int32 // for a gathered array: order[i] is the part that holds element i
	weight    int     // bytes of the call as of reweigh
}

// reweigh returns by how many bytes a pooled call has grown since the last time.
func (k *call) reweigh() (grown int) {
	before := k.weight
	k.weight = int(unsafe.Sizeof(*k)) + cap(k.Reply.Buf) + cap(k.args)*argBytes + cap(k.order)*4
	return k.weight - before
}

// isWrite reports whether a call may change something. A transaction counts as a write whatever it
// contains, because it is never run twice.
func (k *call) isWrite() bool {
	return k.Spec.Flags&command.Write != 0 && !k.Peek || k.Spec == command.Exec
}

// blocks reports whether a call may wait for its keys.
func (k *call) blocks() bool { return k.Spec.Flags&command.Blocking != 0 }

// mayBeLarge reports whether a call's reply may be large and can be written in parts.
func (k *call) mayBeLarge() bool { return k.Spec.Flags&command.ManyRows != 0 && !k.inspected }

// size returns the length of the call's reply, with those of its parts.
func (k *call) size() int {
	n := len(k.Reply.Buf)
	for _, part := range k.parts {
		n += len(part.Reply.Buf)
	}
	return n
}

// dropLongReplies frees the long replies of an answered call, to make room for reads that run again.
func (k *call) dropLongReplies() {
	if cap(k.Reply.Buf) > keepArgs {
		k.Reply.Rewind(0)
	}
	for _, part := range k.parts {
		part.dropLongReplies()
	}
}
