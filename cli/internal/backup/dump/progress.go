package dump

import (
	"fmt"
	"sync"
	"time"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cdc/base/bytesize"
	"github.com/zankv/zankv/cli/internal/term"
)

// Progress counts what a run has done. Its methods may be called from any goroutine. The zero
// Progress is ready for use.
type Progress struct {
	mu         sync.Mutex
	began      time.Time
	partitions int
	complete   int
	running    map[uint32]*running
	// read is the number of keys in the backup, earlier that of the run before, which this one
	// continues. bytes are only this run's.
	read, earlier, bytes int64
	// seen is the number of partitions whose size is known, and size is the number of all keys
	// there.
	seen, size int64
	// mostKeys and mostBytes are the limits for a second, or 0.
	mostKeys, mostBytes int64
}

// running is a partition that is being read.
type running struct{ read, size int64 }

func (p *Progress) begin(o *Options, partitions int, cuts []backupfmt.Cut) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.began, p.partitions, p.complete, p.running = time.Now(), partitions, len(cuts), map[uint32]*running{}
	p.mostKeys, p.mostBytes = o.KeysPerSecond, o.BytesPerSecond
	p.earlier, p.bytes = 0, 0 // of the database before
	for _, c := range cuts {
		p.earlier += c.Keys
	}
	p.read, p.size, p.seen = p.earlier, p.earlier, int64(len(cuts))
}

func (p *Progress) opened(partition uint32, size int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.running[partition] = &running{size: size}
	p.size += size
	p.seen++
}

func (p *Progress) add(partition uint32, keys, bytes int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.running[partition].read += keys
	p.read += keys
	p.bytes += bytes
}

// ended removes a partition from those that are being read. If it isn't complete, its keys don't
// count.
func (p *Progress) ended(partition uint32, complete bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	r := p.running[partition]
	if r == nil {
		return
	}
	delete(p.running, partition)
	if complete {
		p.complete++
		return
	}
	p.read -= r.read
	p.size -= r.size
	p.seen--
}

// String returns a line for the operator. The remaining time assumes that all keys are wanted, and
// that the partitions have similar sizes.
func (p *Progress) String() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	seconds := time.Since(p.began).Seconds()
	if p.partitions == 0 || seconds <= 0 {
		return "looking for the partitions"
	}
	rate := float64(p.read-p.earlier) / seconds
	line := fmt.Sprintf("%d of %s, %s, %s keys/s, %s/s", p.complete, term.Count(p.partitions, "partition"), term.Count(p.read, "key"), term.Rate(rate), bytesize.Text(float64(p.bytes)/seconds))
	if p.seen > 0 && rate > 0 {
		if left := float64(p.size)/float64(p.seen)*float64(p.partitions) - float64(p.read); left > 0 {
			line += ", at most " + term.Seconds(left/rate) + " left"
		}
	}
	return line + term.Limited(rate, "--qps", p.mostKeys) +
		term.Limited(float64(p.bytes)/seconds, "--bytes-per-second", p.mostBytes)
}
