package store

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"hash/maphash"
	"slices"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/engine/preload"
)

// Split divides a store's rows among the engines of the partitions that will replace it, its children. It copies the
// rows in slices, and then compares them in a second pass, which also counts the children's keys. Every write of the
// store is repeated in the children, as far as the copy has come.
//
// A child's failure ends the Split and never the store. Only the goroutine that applies may use a Split.
type Split struct {
	s        *Store
	cut      Partitioning
	numbers  Numbers
	children []splitChild
	// copied and compared are the first rows that each pass has yet to read, or endOfRows.
	copied, compared []byte
	key              []byte // scratch memory
	err              error
}

type splitChild struct {
	engine engine.Engine
	batch  engine.Batch
	// keys counts those that were compared, and sum is that of the slice's rows in the parent.
	keys Tally
	sum  uint64
}

// splitBytes bounds the rows of one slice.
const splitBytes = 1 << 20

var (
	firstRow, endOfRows = []byte{famOwn}, []byte{0xFF}
	rowSeed             = maphash.MakeSeed()
)

// BeginSplit replaces the store's Split by a new one. cut is the namespace's future partitioning, and numbers are the
// children in it. The caller owns their empty engines, and closes them after EndSplit.
func (s *Store) BeginSplit(cut Partitioning, numbers Numbers, engines []engine.Engine) *Split {
	s.split = &Split{s: s, cut: cut, numbers: numbers, copied: firstRow, compared: firstRow}
	for _, e := range engines {
		s.split.children = append(s.split.children, splitChild{engine: e})
	}
	return s.split
}

// EndSplit ends all use of the children's engines.
func (s *Store) EndSplit() { s.split = nil }

// write writes a batch to the store, and to the children of its Split.
func (s *Store) write(b *engine.Batch) error {
	err := s.engine.Write(b)
	if p := s.split; p != nil && p.err == nil && err == nil {
		p.err = p.repeat(b)
	}
	return err
}

func (p *Split) repeat(b *engine.Batch) error {
	copied := func(key []byte) bool { return bytes.Compare(key, p.copied) < 0 }
	err := b.Each(func(key, row []byte) {
		if copied(key) {
			p.put(key, row)
		}
	}, func(key []byte) {
		if copied(key) {
			for _, i := range p.owners(key, nil) {
				p.children[i].batch.Delete(key)
			}
		}
	}, func(start, end []byte) {
		for i := range p.children {
			p.children[i].batch.DeleteRange(start, end)
		}
		if start[0] == famMeta {
			p.compareAgain() // nobody knows how many keys each child has lost
		}
	})
	return errors.Join(err, p.writeChildren())
}

func (p *Split) compareAgain() {
	p.compared = firstRow
	for i := range p.children {
		p.children[i].keys = Tally{}
	}
}

func (p *Split) put(key, row []byte) {
	for _, i := range p.owners(key, row) {
		p.children[i].batch.Put(key, row)
	}
}

func (p *Split) writeChildren() (err error) {
	for i := range p.children {
		if c := &p.children[i]; c.batch.Count() > 0 {
			err = errors.Join(err, c.engine.Write(&c.batch))
			if c.batch.Reset(); cap(c.batch.Rep()) > splitBytes {
				c.batch = engine.Batch{}
			}
		}
	}
	return err
}

// counted corrects a child's counts for a change of a key that was compared.
func (p *Split) counted(key []byte, keys, expiring int64) {
	if p.key = appendMetaKey(p.key[:0], key); bytes.Compare(p.key, p.compared) >= 0 {
		return
	}
	if i, ok := p.numbers.Index(p.cut.PartitionOf(key)); ok {
		p.children[i].keys.Keys += keys
		p.children[i].keys.Expiring += expiring
	}
}

// Err returns the failure that has ended the Split, or nil.
func (p *Split) Err() error { return p.err }

// Complete reports whether the children have all rows.
func (p *Split) Complete() bool { return p.err == nil && bytes.Equal(p.compared, endOfRows) }

// Due reports whether Step has something to do.
func (p *Split) Due() bool { return p.err == nil && !p.Complete() }

// Progress estimates the share of the work that is done, from 0 to 1. That takes a walk over the engine's memtables.
func (p *Split) Progress() float64 {
	if p.Complete() {
		return 1
	}
	passes, at := 0.0, p.copied
	if bytes.Equal(at, endOfRows) {
		passes, at = 1, p.compared
	}
	done, _ := p.s.engine.Size(firstRow, at) // an unknown size shows no progress
	left, _ := p.s.engine.Size(at, endOfRows)
	return (passes + float64(done)/float64(done+left+1)) / 2
}

// Step copies or compares a slice of about so many rows. It must be called between two commits. It returns
// only a miss (see Store.Try), and has done nothing then. Err has the other errors.
func (p *Split) Step(rows int) error {
	rows = max(rows, 4*len(p.children)) // each child costs a write or a seek
	step := p.copy
	if bytes.Equal(p.copied, endOfRows) {
		step = p.compare
	}
	err := step(rows)
	if !preload.IsMiss(err) {
		p.err = err
		return nil
	}
	for i := range p.children {
		p.children[i].batch.Reset()
		p.children[i].sum = 0
	}
	return err
}

func (p *Split) copy(rows int) error {
	next, err := p.slice(p.copied, rows, p.put)
	if err != nil {
		return err
	}
	p.copied = next
	return p.writeChildren()
}

// slice visits the next rows of the parent, and returns the row after them.
func (p *Split) slice(from []byte, rows int, visit func(key, row []byte)) (next []byte, err error) {
	snap := p.s.trialSweep(p.s.engine.Engine)
	defer snap.Close()
	next, size := endOfRows, 0
	err = scan(snap, from, endOfRows, func(key, row []byte) (bool, error) {
		if rows == 0 || size >= splitBytes {
			next = slices.Clone(key)
			return false, nil
		}
		rows, size = rows-1, size+len(key)+len(row)
		visit(key, row)
		return true, nil
	})
	return next, err
}

func hashRow(key, row []byte) uint64 {
	return maphash.Bytes(rowSeed, key) * (maphash.Bytes(rowSeed, row) | 1)
}

// compare checks that each child has exactly its share of a slice.
func (p *Split) compare(rows int) error {
	next, err := p.slice(p.compared, rows, func(key, row []byte) {
		for _, i := range p.owners(key, row) {
			p.children[i].sum += hashRow(key, row)
		}
	})
	counted := make([]Tally, len(p.children))
	for i := 0; i < len(p.children) && err == nil; i++ {
		c := &p.children[i]
		counted[i] = c.keys
		if err = c.subtract(p.s.trialSweep(c.engine), p.compared, next, &counted[i]); err == nil && c.sum != 0 {
			err = corruptf("the copy of %s for partition %d differs after row %x", p.s.id, p.numbers.At(uint32(i)),
				clip(p.compared))
		}
		err = exceptMiss(err)
	}
	if err = cmp.Or(err, p.s.Miss()); err != nil {
		return err
	}
	for i, keys := range counted {
		p.children[i].keys = keys
	}
	p.compared = next
	return nil
}

// subtract takes the child's own rows of a slice off its sum, and adds the keys among them to a count. It closes snap.
func (c *splitChild) subtract(snap engine.Snapshot, from, to []byte, count *Tally) error {
	defer snap.Close()
	var m event.Meta
	return scan(snap, from, to, func(key, row []byte) (bool, error) {
		if !isPrivate(key) {
			c.sum -= hashRow(key, row)
		}
		if key[0] != famMeta {
			return true, nil
		}
		err := decodeMeta(&m, row)
		if count.Keys++; m.ExpireAt != 0 {
			count.Expiring++
		}
		return true, err
	})
}

// Finish gives each child a state row, from which Found can begin. The Split must be complete, and the store
// sealed. confState is the configuration of the children's raft groups. The caller flushes the engines.
func (p *Split) Finish(confState []byte) error {
	parent, all := p.s.State(), Tally{}
	for i := range p.children {
		c := &p.children[i]
		state := State{
			Clock: parent.Clock, Wall: parent.Wall, Indexed: parent.Indexed, ConfState: confState,
			Keys: c.keys.Keys, Expiring: c.keys.Expiring,
		}
		c.batch.Put([]byte{famOwn, ownState}, appendState(nil, &state))
		all.Keys, all.Expiring = all.Keys+state.Keys, all.Expiring+state.Expiring
	}
	if all.Keys != parent.Keys || all.Expiring != parent.Expiring {
		p.err = corruptf("the copies of %s have %d keys, %d with an expiry: want %d and %d", p.s.id,
			all.Keys, all.Expiring, parent.Keys, parent.Expiring)
	} else if err := p.writeChildren(); err != nil {
		p.err = fmt.Errorf("store: finish the copies of %s: %w", p.s.id, err)
	}
	return p.err
}
