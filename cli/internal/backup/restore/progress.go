package restore

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/zankv/zankv/cdc/base/bytesize"
	"github.com/zankv/zankv/cli/internal/backup/backupdir"
	"github.com/zankv/zankv/cli/internal/term"
)

// Progress counts what a run has done. Its methods may be called from any goroutine. The zero
// Progress is ready for use.
type Progress struct {
	surveyed, written atomic.Int64 // keys

	mu    sync.Mutex
	began time.Time
	read  int64 // bytes that were checked
	// before has the size of all files before each file, and at the end the size of all.
	before []int64
	first  int64 // where this run began
	done   int64
	limit  int64 // keys per second, or 0
}

func (p *Progress) checked(bytes int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.read += bytes
}

// begin starts to count the writes, from a place on. Without contents, it stops that.
func (p *Progress) begin(contents []backupdir.Content, from place, limit int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.before = nil; contents == nil {
		return
	}
	p.began, p.before = time.Now(), []int64{0}
	for _, c := range contents {
		p.before = append(p.before, p.before[len(p.before)-1]+c.Bytes)
	}
	p.first = p.before[from.File] + from.Offset
	p.done, p.limit = p.first, limit
	p.written.Store(0)
}

func (p *Progress) at(file int, offset int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.before != nil {
		p.done = p.before[file] + offset
	}
}

// String returns a line for the operator.
func (p *Progress) String() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	if n := p.surveyed.Load(); p.before == nil && n > 0 {
		return "comparing with the target: " + term.Count(uint64(n), "key")
	}
	if p.before == nil {
		return "checking the backup: " + bytesize.Text(p.read)
	}
	all, seconds := p.before[len(p.before)-1], time.Since(p.began).Seconds()
	line := fmt.Sprintf("%s of %s", bytesize.Text(p.done), bytesize.Text(all))
	if rate := float64(p.done-p.first) / seconds; rate > 0 && seconds > 0 {
		line += fmt.Sprintf(", %s/s, %s left", bytesize.Text(rate), term.Seconds(float64(all-p.done)/rate))
		line += term.Limited(float64(p.written.Load())/seconds, "--qps", p.limit)
	}
	return line
}
