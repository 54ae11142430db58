package imports

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/event/limits"
	"github.com/zankv/zankv/cli/internal/backup/convert"
	"github.com/zankv/zankv/cli/internal/backup/restore"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/command/rdb"
)

const (
	// dropPagesEvery is how often the pages of a dump are given back. They would count as the process's memory.
	dropPagesEvery = 20 * time.Millisecond
	// lookEvery is how often a dump that is arriving is read further.
	lookEvery = 20 * time.Millisecond
)

// dumpFile is an RDB file.
type dumpFile struct {
	path string
	// arrived is closed when the file is complete. It is nil if that is so from the start.
	arrived <-chan struct{}
}

// read visits the keys and the libraries as they arrive. The slices that visit gets are borrowed.
func (d dumpFile) read(ctx context.Context, visit func(*rdb.Key) error, library func([]byte)) error {
	s := rdb.Scanner{Limit: limits.MaxEvent, Library: library}
	s.Visit = func(k *rdb.Key) error { return cmp.Or(ctx.Err(), visit(k)) }
	var wanted int64
	advance := func(prefix []byte) (err error) {
		if size := int64(len(prefix)); size >= wanted {
			// Each attempt at a large key begins at its start, so the next one waits for twice as much.
			err = s.Advance(prefix)
			wanted = size + (size - s.Offset())
		}
		return err
	}
	for d.arrived != nil {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-d.arrived:
			d.arrived = nil
		case <-time.After(lookEvery):
			if err := withMapped(ctx, d.path, advance); err != nil {
				return err
			}
		}
	}
	err := withMapped(ctx, d.path, s.Finish)
	if _, bad := errors.AsType[*rdb.FileError](err); bad {
		return failure.New(failure.Invalid, "", "the source's dump can't be read: %w", err)
	}
	return err
}

// withMapped lends a file's present content to use.
func withMapped(ctx context.Context, path string, use func([]byte) error) error {
	data, unmap, err := convert.MapFile(path)
	if err != nil {
		return err
	}
	defer unmap()
	var dropping sync.WaitGroup
	defer dropping.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	dropping.Go(func() {
		for wait.For(ctx, dropPagesEvery) == nil {
			_ = unix.Madvise(data, unix.MADV_DONTNEED) // only advice
		}
	})
	return use(data)
}

// survey is what a dump holds.
type survey struct {
	keys      int64
	libraries []string
	large     map[keyID]bool // some keys with many elements
	// refused is the data that ZanKV can't store. dropped is data beside the keys' contents that stays behind.
	refused, dropped convert.LeftOut
}

// surveyDump reads a whole dump, and checks it against the target's limits. It passes the keys that the
// target can store to fit, which borrows them.
func surveyDump(ctx context.Context, d dumpFile, of restore.Limits, fit func(*rdb.Key) error) (s survey, err error) {
	s.large = map[keyID]bool{}
	err = d.read(ctx, func(k *rdb.Key) error {
		if k.Keyless {
			s.dropped.Add("no key", k.Foreign)
			return nil
		}
		s.keys++
		const largeItems, mostLarge = 20_000, 1000
		if (len(k.Items) > largeItems || k.Stream != nil && len(k.Stream.Entries) > largeItems) && len(s.large) < mostLarge {
			s.large[keyID{int(k.Database), string(k.Name)}] = true
		}
		if why := unfit(k, of); why != "" {
			s.refused.Add(convert.KeyName(k.Database, k.Name), why)
			return nil
		}
		if k.Stream != nil && k.Stream.Producers > 0 {
			s.dropped.Add(convert.KeyName(k.Database, k.Name), "the message ids of XADD IDMP")
		}
		return fit(k)
	}, func(code []byte) { s.libraries = append(s.libraries, string(code)) })
	return s, err
}

// preparation surveys a shard's dump and fills its first sweep, on a goroutine of its own.
type preparation struct {
	dump   dumpFile
	cancel context.CancelFunc
	done   chan struct{}

	// These are valid once done is closed.
	survey
	sweep *sweep
	err   error
}

// prepare begins a preparation. The caller must end it.
func (s *shard) prepare(ctx context.Context, arrived <-chan struct{}) *preparation {
	p := &preparation{dump: dumpFile{s.spool.DumpPath(), arrived}, done: make(chan struct{})}
	ctx, p.cancel = context.WithCancel(ctx)
	go func() {
		defer close(p.done)
		if p.sweep, p.err = newSweep(s.spool.SortingPath(), s.shards); p.err == nil {
			p.err = p.run(ctx, s.limits)
		}
	}()
	return p
}

func (p *preparation) run(ctx context.Context, of restore.Limits) (err error) {
	p.survey, err = surveyDump(ctx, p.dump, of, func(k *rdb.Key) error {
		if p.sweep.full() {
			return nil
		}
		return p.sweep.add(k)
	})
	return err
}

// wait returns the preparation's error, or that of ctx.
func (p *preparation) wait(ctx context.Context) error {
	select {
	case <-p.done:
		return p.err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// each drains the prepared sweep, and then reads the dump again for the further ones. sweep.drain
// explains begin and send.
func (p *preparation) each(ctx context.Context, begin func(int, []byte) error, send func([]byte) error) error {
	skip := p.sweep.keys
	if err := p.sweep.drain(begin, send); err != nil || skip == p.keys {
		return err
	}
	err := p.dump.read(ctx, func(k *rdb.Key) error {
		if k.Keyless {
			return nil
		}
		if skip--; skip >= 0 {
			return nil
		}
		if err := p.sweep.add(k); err != nil || !p.sweep.full() {
			return err
		}
		return p.sweep.drain(begin, send)
	}, func([]byte) {})
	if err != nil {
		return err
	}
	return p.sweep.drain(begin, send)
}

// end stops the goroutine, and removes its files. It may be called again, and on nil.
func (p *preparation) end() {
	if p != nil {
		p.cancel()
		<-p.done
		p.sweep.remove()
	}
}

// unfit describes the kind of a key that the target can't store, or returns "".
func unfit(k *rdb.Key, of restore.Limits) string {
	name, value := 0, len(k.String)
	for i := range k.Items {
		name, value = max(name, len(k.Items[i].Name)), max(value, len(k.Items[i].Value))
	}
	if k.Type == event.TypeList {
		name, value = 0, name
	}
	switch {
	case k.Database >= database.Count:
		return fmt.Sprintf("a database above %d", database.Count-1)
	case k.Foreign != "":
		return k.Foreign
	case command.IsFeedKey(k.Name):
		return "a name that is reserved for the change stream"
	case len(k.Name) > min(of.Key, of.Value):
		return fmt.Sprintf("a name above max_key_bytes, which is %d", min(of.Key, of.Value))
	case name > of.SubKey:
		return fmt.Sprintf("a field or member above max_subkey_bytes, which is %d", of.SubKey)
	case max(name, value) > of.Value:
		return fmt.Sprintf("a value above max_value_bytes, which is %d", of.Value)
	}
	return ""
}
