package primary

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/cluster/partition/primacy"
)

const (
	// leaderWithin bounds a leader's answer. Sentinel's clients wait for it, some of them only 500 ms.
	leaderWithin = 300 * time.Millisecond
	// trustFor is how long a role counts without another answer. An election takes less.
	trustFor = 3 * time.Second
)

// Roles is the part of georep.Roles that this package needs.
type Roles interface {
	Ask(ctx context.Context, id meta.PartitionID) (nodeapi.Role, error)
	Yield(ctx context.Context, namespace string, to primacy.Rank) error
}

// knownRole is the role of a namespace, as the first partition that answers has it. The partitions differ only
// during a switch.
type knownRole struct {
	o         *Options
	namespace string
	last      atomic.Pointer[roleAnswer]

	asking    chan struct{} // holds a token during a request, and guards the next two fields
	asked     time.Time
	partition int
}

type roleAnswer struct {
	nodeapi.Role
	at time.Time
}

func newKnownRole(o *Options, namespace string) *knownRole {
	k := &knownRole{o: o, namespace: namespace, asking: make(chan struct{}, 1)}
	k.last.Store(new(roleAnswer))
	return k
}

// get returns the last answer, and whether that still counts.
func (k *knownRole) get() (role nodeapi.Role, inContact bool) {
	last := k.last.Load()
	return last.Role, time.Since(last.at) < trustFor
}

// refresh asks a leader, unless another call has asked since this one began. It takes at most leaderWithin.
// After a failure the next call asks another partition.
func (k *knownRole) refresh(ctx context.Context, partitions int) {
	began := time.Now()
	ctx, cancel := context.WithTimeout(ctx, leaderWithin)
	defer cancel()
	select {
	case k.asking <- struct{}{}:
		defer func() { <-k.asking }()
	case <-ctx.Done():
		return
	}
	if k.asked.After(began) {
		return
	}
	k.asked = time.Now()
	role, err := k.o.Roles.Ask(ctx, meta.PartitionID{Namespace: k.namespace, Number: k.partition % partitions})
	if err != nil {
		k.partition++
		// No leader answers during a growth's pause, and no role changes. The clients should wait where they are.
		var inContact bool
		if role, inContact = k.get(); !inContact || !k.o.Front.Holds().Held(k.namespace) {
			return
		}
	}
	k.last.Store(&roleAnswer{role, time.Now()})
}
