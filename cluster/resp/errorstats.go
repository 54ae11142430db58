package resp

import (
	"strings"
	"sync"
)

// maxErrorKinds bounds the number of a tenant's error kinds with a counter of their own. Further
// kinds are counted as errorsElse.
const (
	maxErrorKinds = 128
	errorsElse    = "ERRORSTATS_OVERFLOW"
)

// errorStats counts error replies by their first word.
type errorStats struct {
	mu    sync.Mutex
	kinds map[string]uint64
}

// add counts an error. reply begins with the minus sign.
func (e *errorStats) add(reply []byte) {
	kind := string(reply[1:min(len(reply), 64)])
	if i := strings.IndexAny(kind, " \r"); i >= 0 {
		kind = kind[:i]
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.kinds == nil {
		e.kinds = make(map[string]uint64)
	}
	if _, known := e.kinds[kind]; !known && len(e.kinds) >= maxErrorKinds {
		kind = errorsElse
	}
	e.kinds[kind]++
}

func (e *errorStats) addTo(sums map[string]uint64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for kind, n := range e.kinds {
		sums[kind] += n
	}
}

func (e *errorStats) reset() {
	e.mu.Lock()
	e.kinds = nil
	e.mu.Unlock()
}
