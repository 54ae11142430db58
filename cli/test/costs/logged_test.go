package costs

import (
	"bytes"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/zankv/zankv/wal"
)

// countedLog counts the bytes that are written to the write-ahead log. It leaves out zeros, which pad its blocks.
type countedLog struct {
	wal.FS
	bytes atomic.Int64
}

func (l *countedLog) Open(name string) (wal.File, error) {
	f, err := l.FS.Open(name)
	return countedFile{f, l}, err
}

func (l *countedLog) Create(name string) (wal.File, error) {
	f, err := l.FS.Create(name)
	return countedFile{f, l}, err
}

type countedFile struct {
	wal.File
	log *countedLog
}

func (f countedFile) WriteAt(p []byte, at int64) (int, error) {
	f.log.bytes.Add(int64(len(p) - bytes.Count(p, []byte{0})))
	return f.File.WriteAt(p, at)
}

// TestLoggedBytes bounds what each command writes to the log. logged.txt has the exceptions.
func TestLoggedBytes(t *testing.T) {
	const flat, perElement = 2048, 128
	d, exceptions := startNode(t, 7000).load(t), readTable(t, "logged.txt")
	for i, e := range slices.Concat(exceptions, readTable(t, "commands.txt")) {
		if e.growth == "setup" {
			d.do(t, e.line, 0)
			continue
		}
		line := d.withCopy(t, e.line)
		before := d.log.bytes.Load()
		d.do(t, line, d.n/2+i%(d.n/4))
		logged, least, most := int(d.log.bytes.Load()-before), 0, perElement*d.n
		switch {
		case e.growth == "rewrites":
			least = flat
		case e.growth == "flat" && !strings.Contains(line, " hll"): // logged.txt has those
			most = flat
		}
		if t.Logf("%8d  %s", logged, e.line); logged < least || logged > most {
			t.Errorf("%s logs %d bytes, want %d to %d", e.line, logged, least, most)
		}
	}
}
