package datanode

import (
	"errors"

	"github.com/zankv/zankv/cluster/partition"
)

var errSaveStopped = errors.New("the node stops, and the save is incomplete")

// save is resp.Options.Save. It flushes one store at a time, so that clients keep most of the disk. A
// store that isn't open yet has applied nothing since the start.
func (n *Node) save(stop <-chan struct{}) (err error) {
	n.table.each(func(_ *namespace, r *partition.Replica) bool {
		select {
		case <-stop:
			err = errSaveStopped
		default:
			if !r.Late() {
				err = r.Flush()
			}
		}
		return err == nil
	})
	return err
}
