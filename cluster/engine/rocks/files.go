package rocks

import (
	"math/bits"
	"os"
	"path/filepath"
	"strconv"
)

// A read from a table file that isn't open loads its index and filter first, which triples the disk reads. So
// a large database gets larger files, and may keep more of them open.
const (
	// ownFiles is the number of files that each database may keep open. Further ones count toward
	// SharedOptions.OpenFiles.
	ownFiles = 256
	// A database's new files have about 1/ownFiles of its size, between these bounds. A compaction needs disk
	// space for a dozen of them.
	leastFile, mostFile = 16 << 20, 256 << 20
	// compactedFiles bounds a compaction, in files. It is RocksDB's default.
	compactedFiles = 25
)

// allowFiles returns how many files a database that is about to be opened may keep open: all that the others
// don't need. RocksDB's C interface can't change that number later.
func (s *Shared) allowFiles(e *Engine) int {
	entries, _ := os.ReadDir(e.dir) // the open reports an error
	tables := 0
	for _, entry := range entries {
		if filepath.Ext(entry.Name()) == ".sst" {
			tables++
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	free := s.options.OpenFiles - s.mu.files
	e.sharedFiles = min(max(tables-ownFiles, 0), free)
	s.mu.files += e.sharedFiles
	return ownFiles + free
}

// fileBytes returns the size of new files in a database of so many bytes. It is a power of two.
func fileBytes(database uint64) uint64 {
	return min(max(uint64(1)<<bits.Len64(database/ownFiles), leastFile), mostFile)
}

// setFileBytes gives new files a size. A full disk refuses the options' file; the next call tries again.
func (e *Engine) setFileBytes(size uint64) {
	if size != e.fileBytes.Load() && e.db.SetOptions([]string{"target_file_size_base", "max_compaction_bytes"},
		[]string{strconv.FormatUint(size, 10), strconv.FormatUint(compactedFiles*size, 10)}) == nil {
		e.fileBytes.Store(size)
	}
}

// layerBytes returns the size of the layers of a bulk load, if the node has so many loads. Each of them
// fills one layer while it ingests another.
func (e *Engine) layerBytes(loads int64) int {
	wanted := 2 * e.memtableBytes
	if e.sizesItself {
		wanted = max(wanted, e.fileBytes.Load()/2)
	}
	return int(min(wanted, e.shared.options.MemtableBytes/uint64(2*max(loads, 1))))
}

// takesLayers reports whether a bulk load may pass the memtable by, if the node has so many loads.
func (e *Engine) takesLayers(loads int64) bool {
	// No compaction merges ingested files, so they must not be much smaller than others.
	if e.sizesItself && uint64(e.layerBytes(loads)) < e.fileBytes.Load()/4 {
		return false
	}
	// A snapshot keeps layers, but no memtable. So further snapshots then cost no further memory.
	if uint64(e.shared.retired.Load()) >= e.shared.options.MemtableBytes {
		return false
	}
	// Files that overlap others stay in level 0. RocksDB would hold up writes for that, but no ingestion.
	return e.filesAt(0) < usualFiles
}
