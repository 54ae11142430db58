package georep

import (
	"errors"

	"github.com/zankv/zankv/cluster/peer/compare"
	"github.com/zankv/zankv/cluster/peer/serve"
)

// compareDirectory gives the service Compare this node's replicas.
type compareDirectory replayDirectory

// Partition implements compare.Directory.
func (d compareDirectory) Partition(namespace string, number uint32) (compare.Partition, string, error) {
	t, leader, err := replayDirectory(d).Target(namespace, number)
	if errors.Is(err, serve.ErrUnknown) {
		return nil, "", compare.ErrUnknown
	}
	if here, ok := t.(target); ok {
		return here.Replica, leader, err
	}
	return nil, leader, err
}
