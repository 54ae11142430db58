package dump

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cdc/base/private"
	"github.com/zankv/zankv/cdc/event"
)

// parts takes the records of a partition that is being read. When it becomes the partition's turn,
// they move to the backup's files, and further records go there directly.
type parts struct {
	work      *work
	partition uint32
	kinds     []*part // by type
	table     string  // the last key's table, and whether it has files of its own
	own, some bool
	name      []byte

	// libraries and indexes are the namespace's libraries of functions and definitions, if they belong
	// to the backup and came with this partition.
	libraries, indexes [][]byte

	expiring bool // some fields of hashes have an expiry

	turn bool
	// before has the backup's files that the partition has changed, as they were.
	before map[*file]file
}

// part takes a partition's keys of one type: records, and their facts.
type part struct {
	kind        backupfmt.Type
	data, facts output
	extents     []extent // before the partition's turn: the tables in the part's own files
	file        *file    // during the turn: the backup's file that data and facts write to
}

// extent is a range of a part that belongs to one table.
type extent struct {
	table       string
	data, facts int64 // where it begins
	keys        int64
}

// output is an open file with a buffer. The buffer stays for the next file.
type output struct {
	f    *os.File
	w    *bufio.Writer
	size int64 // written since the file was opened
}

func (o *output) open(path string, flags int, through func(*os.File) io.Writer) error {
	f, err := private.OpenFile(path, flags|os.O_CREATE)
	if err != nil {
		return err
	}
	o.f, o.size = f, 0
	if o.w == nil {
		o.w = bufio.NewWriterSize(nil, 128<<10)
	}
	o.w.Reset(through(f))
	return nil
}

// create opens a new file.
func (o *output) create(path string) error {
	return o.open(path, os.O_RDWR|os.O_TRUNC, func(f *os.File) io.Writer { return f })
}

// extend opens a file of the backup. A new one gets its header first.
func (o *output) extend(path string, s *sum, header []byte) error {
	flags, isNew := os.O_WRONLY|os.O_APPEND, s.size == 0
	if isNew {
		flags |= os.O_TRUNC // a killed run may have left something
	}
	err := o.open(path, flags, func(f *os.File) io.Writer { return &tail{f: f, sum: s, begun: s.size} })
	if err == nil && isNew {
		err = o.write(header)
	}
	return err
}

func (o *output) write(b []byte) error {
	n, err := o.w.Write(b)
	o.size += int64(n)
	return err
}

// close writes what is still in memory.
func (o *output) close() error {
	if o.f == nil {
		return nil
	}
	err := errors.Join(o.w.Flush(), o.f.Close())
	o.f = nil
	return err
}

// discard removes the file.
func (o *output) discard() error {
	if o.f == nil {
		return nil
	}
	err := errors.Join(o.f.Close(), os.Remove(o.f.Name()))
	o.f = nil
	return err
}

// of returns the part for a key, and the key's name in it. The name is valid until the next call.
func (p *parts) of(kind backupfmt.Type, key []byte) (*part, []byte, error) {
	table, name := "", key
	if t, ok := event.Table(key); ok && len(t) > 0 {
		if !p.some || string(t) != p.table {
			p.table, p.some = string(t), true
			p.own = p.work.own(p.table)
		}
		if p.own {
			table, name = p.table, key[len(t)+1:]
		}
	}
	if p.kinds[kind] == nil {
		p.kinds[kind] = &part{kind: kind}
	}
	one := p.kinds[kind]
	p.name = append(p.name[:0], name...)
	if p.turn {
		return one, p.name, p.direct(one, table, 1)
	}
	return one, p.name, p.apart(one, table)
}

// apart lets a part write a key to files of its own.
func (p *parts) apart(one *part, table string) error {
	if one.data.f == nil {
		path := filepath.Join(p.work.dir, fmt.Sprintf("part-%d-%s", p.partition, one.kind))
		if err := errors.Join(one.data.create(path), one.facts.create(path+".facts")); err != nil {
			return err
		}
	}
	if n := len(one.extents); n == 0 || one.extents[n-1].table != table {
		one.extents = append(one.extents, extent{table: table, data: one.data.size, facts: one.facts.size})
	}
	one.extents[len(one.extents)-1].keys++
	return nil
}

// direct lets a part write keys of a table to the backup's files.
func (p *parts) direct(one *part, table string, keys int64) error {
	if one.file == nil || one.file.header.Table != table {
		if err := errors.Join(one.data.close(), one.facts.close()); err != nil {
			return err
		}
		f := p.work.file(one.kind, table)
		if _, ok := p.before[f]; !ok {
			old, err := f.clone()
			if err != nil {
				return err
			}
			p.before[f] = old
		}
		one.file = f
		err := one.data.extend(filepath.Join(p.work.dir, f.info.Name), &f.data, backupfmt.AppendHeader(nil, &f.header))
		if err == nil {
			err = one.facts.extend(filepath.Join(p.work.dir, f.info.Facts.Name), &f.facts, backupfmt.AppendFactsHeader(nil, &f.header))
		}
		if err != nil {
			return err
		}
	}
	one.file.info.Keys += keys
	return nil
}

// advance tells how much of the partition has come, from 0 to 1.
func (p *parts) advance(share float64) error {
	if p.turn || !p.work.turn.offer(p.partition, share) {
		return nil
	}
	return p.move()
}

// move appends the parts to the backup's files. It is the partition's turn.
func (p *parts) move() error {
	p.turn, p.before = true, map[*file]file{}
	if p.work.broken != nil {
		return p.work.broken
	}
	for _, one := range p.kinds {
		if one == nil {
			continue
		}
		own := *one
		*one = part{kind: own.kind}
		if err := errors.Join(p.append(&own, one), own.data.discard(), own.facts.discard()); err != nil {
			return err
		}
	}
	return nil
}

func (p *parts) append(from, to *part) error {
	if err := errors.Join(from.data.w.Flush(), from.facts.w.Flush()); err != nil {
		return err
	}
	for i, e := range from.extents {
		end := extent{data: from.data.size, facts: from.facts.size}
		if i+1 < len(from.extents) {
			end = from.extents[i+1]
		}
		if err := p.direct(to, e.table, e.keys); err != nil {
			return err
		}
		if _, err := to.data.w.ReadFrom(io.NewSectionReader(from.data.f, e.data, end.data-e.data)); err != nil {
			return err
		}
		if _, err := to.facts.w.ReadFrom(io.NewSectionReader(from.facts.f, e.facts, end.facts-e.facts)); err != nil {
			return err
		}
	}
	return nil
}

// complete adds the partition to the backup.
func (p *parts) complete(cut backupfmt.Cut, now time.Time) error {
	if !p.turn {
		p.work.turn.wait(p.partition)
		if err := p.move(); err != nil {
			return err
		}
	}
	for _, one := range p.kinds {
		if one != nil {
			if err := errors.Join(one.data.close(), one.facts.close()); err != nil {
				return err
			}
		}
	}
	p.before = nil
	if len(p.libraries)+len(p.indexes) > 0 {
		p.work.state.Libraries, p.work.state.Indexes = p.libraries, p.indexes
	}
	p.work.state.FieldExpiries = p.work.state.FieldExpiries || p.expiring
	p.work.note(cut)
	p.work.broken = p.work.save(now)
	return p.work.broken
}

// close removes all traces of the partition, unless it is complete.
func (p *parts) close() error {
	defer func() { p.work.turn.leave(p.partition, p.turn) }()
	var errs []error
	for _, one := range p.kinds {
		if one == nil {
			continue
		}
		for _, o := range []*output{&one.data, &one.facts} {
			if !p.turn {
				errs = append(errs, o.discard())
			} else if o.f != nil {
				errs = append(errs, o.f.Close())
			}
		}
	}
	for f, old := range p.before {
		if err := p.work.restore(f, old); err != nil {
			p.work.broken = err
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}
