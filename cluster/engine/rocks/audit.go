package rocks

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/linxGnu/grocksdb"

	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/engine/iobudget"
)

var _ engine.Auditor = (*Engine)(nil)

const (
	// auditFiles bounds the files that readFiles keeps open.
	auditFiles = 64
	// auditReadahead replaces the kernel's, which direct reads don't get.
	auditReadahead = iobudget.StepBytes
)

// Audit implements engine.Auditor. Like Verify it opens the database a second time. It reads past
// the kernel's cache, too, where the file system allows that.
func (e *Engine) Audit(lower, upper []byte) error {
	if err := e.enter(); err != nil {
		return err
	}
	defer e.leave()
	// A compaction must not delete a file that the second database is about to read.
	if err := e.db.DisableFileDeletions(); err != nil {
		return failure("audit", e.dir, err)
	}
	read := func(direct bool) error {
		return e.readFiles(context.Background(), reading{lower: lower, upper: upper, direct: direct})
	}
	err := read(true)
	if err != nil { // the file system may refuse direct reads
		if again := read(false); !damagedTable(err) {
			err = again
		} else if again == nil { // the kernel's cache is right: see whether the disk is wrong again
			err = read(true)
		}
	}
	enabled := e.db.EnableFileDeletions()
	if err != nil && !damagedTable(err) { // the manifest changes meanwhile: its errors prove nothing
		return fmt.Errorf("engine/rocks: audit %s: %w", e.dir, errors.Join(err, enabled))
	}
	return failure("audit", e.dir, errors.Join(err, enabled))
}

func damagedTable(err error) bool {
	text := err.Error()
	return damaged(text) && strings.Contains(text, ".sst")
}

// reading says what readFiles reads, and how.
type reading struct {
	lower, upper []byte // empty bounds are open
	direct       bool   // past the kernel's cache
	// deleted includes the blocks below a deleted range, which a compaction may read. There is no
	// bound to their size.
	deleted bool
}

// readFiles opens a database read-only and without a block cache, and reads its rows.
func (e *Engine) readFiles(ctx context.Context, r reading) error {
	table := grocksdb.NewDefaultBlockBasedTableOptions()
	defer table.Destroy()
	table.SetNoBlockCache(true)
	table.SetFilterPolicy(grocksdb.NewBloomFilterFull(1)) // with any policy, filter blocks are read
	opts := grocksdb.NewDefaultOptions()
	defer opts.Destroy()
	opts.SetBlockBasedTableFactory(table)
	opts.SetUseDirectReads(r.direct)
	opts.SetMaxOpenFiles(auditFiles)
	opts.SetMaxFileOpeningThreads(1)
	opts.SetSkipStatsUpdateOnDBOpen(true)
	db, err := grocksdb.OpenDbForReadOnly(opts, e.dir, false)
	if err != nil {
		return err
	}
	defer db.Close()
	read := grocksdb.NewDefaultReadOptions()
	defer read.Destroy()
	read.SetReadaheadSize(auditReadahead)
	read.SetIgnoreRangeDeletions(r.deleted)
	it := db.NewIterator(read)
	defer it.Close()
	next := func() {
		defer e.shared.options.Disk.ForStep(iobudget.Sweep).End()
		it.Next()
	}
	for it.Seek(r.lower); it.Valid() && ctx.Err() == nil; next() {
		if len(r.upper) > 0 && string(it.KeySlice().Data()) >= string(r.upper) {
			break
		}
	}
	if err := it.Err(); err != nil {
		return err
	}
	return ctx.Err()
}
