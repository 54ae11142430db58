package rocks

// #include "shim.h"
import "C"

import (
	"cmp"
	"reflect"
	"unsafe"

	"github.com/linxGnu/grocksdb"

	"github.com/zankv/zankv/cluster/engine/iobudget"
)

// Options configure one database. The zero value suits a node with tens of partitions; DESIGN.md
// has the figures.
type Options struct {
	// MemtableBytes is the size at which a memtable is flushed, unless the shared budget requires a
	// flush earlier. If it is zero, the size follows the database's (large.go).
	MemtableBytes uint64
	// OpenFiles bounds the table files that are kept open. If it is zero, the databases share a bound (files.go).
	OpenFiles int
	// Zstd compresses the last level, which has most of the data, with zstd instead of lz4.
	Zstd bool
}

// usualMemtable and usualLevel are the sizes of a memtable and of the first level below level 0.
const usualMemtable, usualLevel = 16 << 20, 64 << 20

func (o *Options) complete() {
	o.MemtableBytes = cmp.Or(o.MemtableBytes, usualMemtable)
}

// unnamed sets the options that have no function in the C interface: no flush at close, no resuming
// after an error, one step at a time (steps), iterators that cross groups (group.c), and compactions
// that end a file with its family (familyBytes).
const unnamed = "avoid_flush_during_shutdown=true;max_bgerror_resume_count=0;strict_bytes_per_sync=true;" +
	"prefix_seek_opt_in_only=true;sst_partitioner_factory={id=SstPartitionerFixedPrefixFactory;length=1}"

// nativeOptions builds RocksDB's options. The caller destroys them. DESIGN.md gives the reasons and the
// measurements.
func nativeOptions(o Options, s *Shared) (*grocksdb.Options, error) {
	opts, err := grocksdb.GetOptionsFromString(nil, unnamed)
	if err != nil {
		return nil, err
	}
	opts.SetCreateIfMissing(true)
	opts.SetParanoidChecks(true)
	memtables(opts, o)
	levels(opts, o)
	deletions(opts)
	files(opts)
	s.limit(opts)
	steps(opts)
	C.zankv_filter_groups((*C.rocksdb_options_t)(pointer(opts)))
	table := tables(s)
	defer table.Destroy() // the factory has a copy
	opts.SetBlockBasedTableFactory(table)
	opts.SetWriteBufferManager(s.budget)
	return opts, nil
}

// memtables configures the memtables. There is one writer, so support for concurrent writers is
// off. Arena blocks are small, because the budget counts whole blocks and a quiet database should
// hold little.
func memtables(opts *grocksdb.Options, o Options) {
	opts.SetAllowConcurrentMemtableWrites(false)
	opts.SetEnableWriteThreadAdaptiveYield(false)
	opts.SetWriteBufferSize(o.MemtableBytes)
	opts.SetMaxWriteBufferNumber(stallMemtables + 1)
	opts.SetArenaBlockSize(64 << 10)
	opts.SetMemTablePrefixBloomSizeRatio(0.005)
	opts.SetMemtableWholeKeyFiltering(true)
}

func levels(opts *grocksdb.Options, o Options) {
	opts.SetMaxBackgroundJobs(1 + slowCompactions) // RocksDB runs one compaction until the database is behind
	opts.SetLevelCompactionDynamicLevelBytes(true)
	opts.SetLevel0FileNumCompactionTrigger(4)
	opts.SetLevel0SlowdownWritesTrigger(stallFiles)
	opts.SetLevel0StopWritesTrigger(36)
	opts.SetMaxBytesForLevelBase(usualLevel)
	opts.SetTargetFileSizeBase(leastFile)
	opts.SetCompression(grocksdb.LZ4Compression)
	if o.Zstd {
		opts.SetBottommostCompression(grocksdb.ZSTDCompression)
	}
}

// deletions bounds the deleted rows that iterators walk over. An iterator that meets many of them in
// the memtable has it flushed. A file with many deletions close together is compacted.
func deletions(opts *grocksdb.Options) {
	opts.SetMemtableOpScanFlushTrigger(scanFlush)
	opts.SetMemtableAvgOpScanFlushTrigger(scanFlushAverage)
	opts.AddCompactOnDeletionCollectorFactory(deletionWindow, deletionsInWindow)
}

const (
	scanFlush         = 1000
	scanFlushAverage  = 16
	deletionWindow    = 2048
	deletionsInWindow = 512
)

// files configures the files. Their numbers and sizes are bounded, because a node may have a
// thousand databases. Logs and statistics that nobody reads are off.
func files(opts *grocksdb.Options) {
	opts.SetMaxFileOpeningThreads(1) // RocksDB would start the others at each open, even without files
	opts.SetAllowMmapReads(false)
	opts.SetAllowMmapWrites(false)
	opts.SetManifestPreallocationSize(64 << 10)
	opts.SetMaxManifestFileSize(4 << 20)
	opts.SetInfoLogLevel(grocksdb.WarnInfoLogLevel)
	opts.SetMaxLogFileSize(1 << 20)
	opts.SetKeepLogFileNum(2)
	opts.SetStatsDumpPeriodSec(0)
	opts.SetStatsPersistPeriodSec(0)
	opts.SetSkipStatsUpdateOnDBOpen(true)
	opts.AvoidUnnecessaryBlockingIO(true)
}

// steps makes a flush or a compaction give the disk one step at a time. Otherwise it fills the page cache at the speed
// of its CPU, and the kernel queues all of that before the log's next sync.
func steps(opts *grocksdb.Options) {
	opts.SetBytesPerSync(iobudget.StepBytes / 2) // any full buffer exceeds it
	opts.SetWritableFileMaxBufferSize(iobudget.StepBytes)
	opts.CompactionReadaheadSize(2 * iobudget.StepBytes) // it waits for each read
}

func tables(s *Shared) *grocksdb.BlockBasedTableOptions {
	const bitsPerKey = 10 // one false positive in a hundred
	table := grocksdb.NewDefaultBlockBasedTableOptions()
	table.SetBlockCache(s.cache)
	table.SetBlockSize(8 << 10)
	table.SetFormatVersion(5)
	table.SetFilterPolicy(grocksdb.NewBloomFilterFull(bitsPerKey))
	table.SetWholeKeyFiltering(true)
	return table
}

// pointer returns the C object behind an object of grocksdb, which keeps it in the unexported field
// c.
func pointer(of any) unsafe.Pointer {
	return reflect.ValueOf(of).Elem().FieldByName("c").UnsafePointer()
}
