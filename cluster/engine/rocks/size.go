package rocks

// #cgo noescape zankv_size
// #cgo nocallback zankv_size
// #include "shim.h"
import "C"

import "bytes"

// Size implements engine.Engine. It walks over the range's rows in the memtables. RocksDB's own
// estimate for those multiplies their number by the average size of all rows, which makes a range of
// a few large values look small.
func (e *Engine) Size(lower, upper []byte) (uint64, error) {
	if err := e.enter(); err != nil {
		return 0, err
	}
	defer e.leave()
	if err := e.handOver(); err != nil || bytes.Compare(lower, upper) >= 0 {
		return 0, err
	}
	layered := e.bulk.stack().Size(lower, upper)
	var size C.uint64_t
	text := C.zankv_size(e.c, chars(lower), C.size_t(len(lower)), chars(upper), C.size_t(len(upper)), &size)
	return layered + uint64(size), e.failure("measure", fromC(text))
}
