package rocks

// #include <stdlib.h>
// #include "shim.h"
import "C"

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"unsafe"

	"github.com/linxGnu/grocksdb"

	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/engine/iobudget"
	"github.com/zankv/zankv/cluster/engine/layer"
)

// unfinishedTable begins the names of table files that RocksDB hasn't taken yet. It ignores them.
const unfinishedTable = "ingest-"

// familyBytes is the length of the prefix that all keys of a table file share, unless a flush wrote
// it. A file that reached from one family into the next would cover the first one's future keys.
const familyBytes = 1

// familyEnds has the last key of each family in a layer.
type familyEnds map[string][]byte

// ingest writes a layer into table files, and has RocksDB take them. A single record of the manifest
// names all of them. So a crash leaves the whole layer or none of it. ends are those of the layer
// before, and become this one's.
func (e *Engine) ingest(ctx context.Context, l layer.Layer, ends familyEnds) (err error) {
	w, err := e.newTableWriter()
	if err != nil {
		return err
	}
	defer func() {
		if w.destroy(); err != nil { // a full disk needs the space
			err = errors.Join(err, removeUnfinishedTables(e.dir))
		}
	}()
	if err := w.write(ctx, l, ends); err != nil {
		return err
	}
	options := grocksdb.NewDefaultIngestExternalFileOptions()
	defer options.Destroy()
	options.SetMoveFiles(true)
	e.dropper.placing.RLock()
	defer e.dropper.placing.RUnlock()
	return e.db.IngestExternalFile(w.paths, options)
}

// removeUnfinishedTables removes the files of an ingestion that failed, or that a crash interrupted.
// The database must be open, or they might belong to another process.
func removeUnfinishedTables(dir string) error {
	entries, err := os.ReadDir(dir)
	for _, entry := range entries {
		if strings.HasPrefix(entry.Name(), unfinishedTable) {
			err = errors.Join(err, os.Remove(filepath.Join(dir, entry.Name())))
		}
	}
	return err
}

// tableWriter writes ascending changes into table files.
type tableWriter struct {
	dir   string
	c     *C.rocksdb_sstfilewriter_t
	paths []string // the last one is being written
	// step saves a call into C for each change.
	step engine.Batch
}

func (e *Engine) newTableWriter() (*tableWriter, error) {
	options := e.opts
	if e.tablesCached.Load() { // tendTables has changed only the database's own copy
		var err error
		if options, err = grocksdb.GetOptionsFromString(e.opts, tableOption+"="+cachedTables); err != nil {
			return nil, err
		}
		defer options.Destroy()
	}
	return &tableWriter{dir: e.dir, c: C.zankv_table_create((*C.rocksdb_options_t)(pointer(options)))}, nil
}

func (w *tableWriter) destroy() { C.rocksdb_sstfilewriter_destroy(w.c) }

// write gives each family a file. Keys that were overtaken, and lie within the layer before, get a
// file of their own. Otherwise a few of them would make the whole file overlap.
func (w *tableWriter) write(ctx context.Context, l layer.Layer, ends familyEnds) error {
	var last, overtaken []byte // keys up to overtaken lie within the layer before
	noteEnd := func() { ends[string(familyOf(last))] = bytes.Clone(last) }
	for c := range l.All() {
		begins := true
		switch family := familyOf(c.Key); {
		case w.paths == nil || !bytes.Equal(family, familyOf(last)):
			noteEnd()
			if overtaken = ends[string(family)]; bytes.Compare(c.Key, overtaken) > 0 {
				overtaken = nil
			}
		case overtaken != nil && bytes.Compare(c.Key, overtaken) > 0:
			overtaken = nil
		default:
			begins = false
		}
		if err := w.add(ctx, c, begins); err != nil {
			return err
		}
		last = c.Key
	}
	noteEnd()
	return w.finishFile()
}

func familyOf(key []byte) []byte { return key[:min(len(key), familyBytes)] }

// add appends a change to the last file, or begins another file with it.
func (w *tableWriter) add(ctx context.Context, c layer.Change, begins bool) error {
	if begins {
		if err := w.beginFile(); err != nil {
			return err
		}
	}
	addChange(&w.step, c)
	if w.step.Len() < iobudget.StepBytes {
		return nil
	}
	return errors.Join(ctx.Err(), w.writeStep())
}

func addChange(b *engine.Batch, c layer.Change) {
	if c.Removed {
		b.Delete(c.Key)
	} else {
		b.Put(c.Key, c.Value)
	}
}

func (w *tableWriter) writeStep() error {
	if w.step.Count() == 0 {
		return nil
	}
	defer w.step.Reset()
	rep := w.step.Rep()
	return fromC(C.zankv_table_add(w.c, chars(rep), C.size_t(len(rep))))
}

func (w *tableWriter) beginFile() error {
	if w.paths != nil {
		if err := w.finishFile(); err != nil {
			return err
		}
	}
	path := filepath.Join(w.dir, fmt.Sprint(unfinishedTable, len(w.paths)))
	// RocksDB links a file that it takes, and ignores a failure to remove this name. Opening the name
	// again would then empty a table of the database.
	if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	w.paths = append(w.paths, path)
	name := C.CString(path)
	defer C.free(unsafe.Pointer(name))
	var text *C.char
	C.rocksdb_sstfilewriter_open(w.c, name, &text)
	return fromC(text)
}

// finishFile completes the last file, and syncs it.
func (w *tableWriter) finishFile() error {
	if err := w.writeStep(); err != nil {
		return err
	}
	var text *C.char
	C.rocksdb_sstfilewriter_finish(w.c, &text)
	return fromC(text)
}
