package audit

import (
	"net"
	"sync"
	"time"
)

// RecordLimited writes at most so many lines in quotaPeriod: for one address, and for all.
const (
	quotaPeriod     = time.Minute
	linesPerAddress = 10
	linesForAll     = 30
)

// RecordLimited is Record for a request that anybody can repeat at will, such as a refused one. It shortens the
// entry, and drops it beyond a quota. The next such line says how many were dropped.
func (l *Log) RecordLimited(e Entry) {
	if l == nil {
		return
	}
	if omitted, ok := l.quota.take(e.From); ok {
		l.write([]Entry{e}, shortEntry, omitted)
	}
}

// quota counts the lines since start. It has its own lock, so that a dropped entry doesn't wait for the disk.
type quota struct {
	sync.Mutex
	start          time.Time
	byAddress      map[string]int
	lines, omitted int
}

// take reports whether an address may add a line, and how many entries were dropped since the last one.
func (q *quota) take(from string) (omitted int, ok bool) {
	if host, _, err := net.SplitHostPort(from); err == nil {
		from = host
	}
	q.Lock()
	defer q.Unlock()
	if time.Since(q.start) >= quotaPeriod {
		q.start, q.byAddress, q.lines = time.Now(), map[string]int{}, 0
	}
	if q.lines == linesForAll || q.byAddress[from] == linesPerAddress {
		q.omitted++
		return 0, false
	}
	q.lines++
	q.byAddress[from]++
	omitted, q.omitted = q.omitted, 0
	return omitted, true
}
