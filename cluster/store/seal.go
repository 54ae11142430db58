package store

import (
	"encoding/binary"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/engine"
)

// The row of kind OwnSeal has no id. Its value is State.Seal, in 8 bytes little-endian.
const sealRow = 8

// SealChange returns the change that seals the partition for an attempt to grow, or opens it again with 0.
func SealChange(attempt uint64) event.OwnChange {
	o := event.OwnChange{Kind: event.OwnSeal}
	if attempt != 0 {
		o.Value = binary.LittleEndian.AppendUint64(nil, attempt)
	}
	return o
}

// seal projects the result of SealChange. a.key is the row's key.
func (a *Apply) seal(o *event.OwnChange) (err error) {
	if a.state.Seal, err = decodeSeal(o.Value); a.state.Seal == 0 {
		a.batch.Delete(a.key)
	} else {
		a.batch.Put(a.key, o.Value)
	}
	return err
}

func decodeSeal(row []byte) (uint64, error) {
	switch len(row) {
	case 0:
		return 0, nil
	case sealRow:
		return binary.LittleEndian.Uint64(row), nil
	}
	return 0, corruptf("seal row: % x", clip(row))
}

func readSeal(r engine.Reader) (uint64, error) {
	row, _, err := r.Get(nil, appendOwnKey(nil, event.OwnSeal, nil))
	if err != nil {
		return 0, err
	}
	return decodeSeal(row)
}
