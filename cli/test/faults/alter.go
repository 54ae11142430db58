package faults

import (
	"bytes"
	"errors"
	"fmt"
	"path/filepath"
	"testing/synctest"

	"github.com/zankv/zankv/cluster/engine"
)

// noting makes open remember its engines for Alter.
func (n *Node) noting(open func(string) (engine.Engine, error)) func(string) (engine.Engine, error) {
	return func(dir string) (engine.Engine, error) {
		e, err := open(dir)
		if err == nil {
			n.engines.Store(dir, e)
		}
		return e, err
	}
}

// Alter replaces a text in the values of a running node's replica, as bad memory would: all
// checksums of the files stay right. It returns an error if the store isn't open or no value has
// the text.
func (n *Node) Alter(partition int, text, with string) error {
	synctest.Wait()
	open, ok := n.engines.Load(filepath.Join(n.ReplicaDir(partition), "store"))
	if !ok {
		return fmt.Errorf("%s has no open store of partition %d", n, partition)
	}
	e := open.(engine.Engine)
	it, err := e.NewIterator(nil, nil)
	if err != nil {
		return err
	}
	var batch engine.Batch
	for it.First(); it.Valid(); it.Next() {
		if bytes.Contains(it.Value(), []byte(text)) {
			batch.Put(it.Key(), bytes.ReplaceAll(it.Value(), []byte(text), []byte(with)))
		}
	}
	err = it.Err()
	it.Close()
	if err != nil || batch.Count() == 0 {
		return errors.Join(fmt.Errorf("%s: no value has %q", n, text), err)
	}
	n.c.Logf("alter %q to %q on %s", text, with, n)
	return errors.Join(e.Write(&batch), e.Flush())
}
