package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/zankv/zankv/cli/test/bench/keyload"
	"github.com/zankv/zankv/cli/test/processes"
)

// largeServer is a single process that keeps its data in RocksDB.
type largeServer interface {
	System
	serving() serving
}

// serving describes a largeServer that has started.
type serving struct {
	*processes.Process
	addr, dir string
}

// largeOp is a command, and the state of the page cache before it.
type largeOp struct {
	name        string
	write, cold bool
	turn        int
	lasts       int // as a multiple of Options.Each
}

var (
	largeGet     = largeOp{"get", false, false, turnLarge, 1}
	largeSet     = largeOp{"set", true, false, turnLarge + 1, 1}
	largeLongSet = largeOp{"long-set", true, false, turnLarge + 1, 30}
	largeColdSet = largeOp{"cold-set", true, true, turnLarge + 1, 1}
)

// largeStore is a server with its data.
type largeStore struct {
	o      *Options
	name   string
	server largeServer
	data   keyload.Data
	warm   bool // it has been read since its last write
}

func (s *largeStore) fill(ctx context.Context) error {
	s.o.say("fill %s", s.name)
	if err := s.data.Fill(ctx, s.server.serving().addr); err != nil {
		return err
	}
	if err := filled(ctx, s.server); err != nil {
		return err
	}
	return rested(ctx, s.server.serving().PID())
}

// measurement runs one load. Its CPU time includes the compactions that follow.
func (s *largeStore) measurement(op largeOp, pipeline int) Measurement {
	name := fmt.Sprintf("%s.%s.p%d", s.name, op.name, pipeline)
	load := keyload.Load{Data: s.data, Write: op.write, Clients: durableClients, Pipeline: pipeline}
	load.Duration = time.Duration(op.lasts) * s.o.Each
	return Measurement{Name: name, Turn: op.turn, Longer: load.Duration, Run: func(ctx context.Context) (Samples, error) {
		if err := s.prepare(ctx, op); err != nil {
			return nil, err
		}
		at := s.server.serving()
		return loadSamples(ctx, name, load.Run, at.addr, at.PID())
	}}
}

// loadSamples runs a load, and waits until the servers are idle.
func loadSamples(ctx context.Context, name string, run func(context.Context, string) (keyload.Result, error),
	addr string, pids ...int) (Samples, error) {
	var r keyload.Result
	us, err := microseconds(1, func() (err error) {
		if r, err = run(ctx, addr); err != nil {
			return err
		}
		return rested(ctx, pids...)
	}, pids...)
	return Samples{
		name + ".rps": r.PerSecond, name + ".us": us / float64(r.Commands), name + ".p99ms": r.P99.Seconds() * 1000,
	}, err
}

// prepare brings the caches into the state that a load needs, whatever ran before.
func (s *largeStore) prepare(ctx context.Context, op largeOp) error {
	err := s.eachTable(func(f *os.File) (err error) {
		if op.cold {
			return unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED)
		}
		_, err = io.Copy(io.Discard, f)
		return err
	})
	wasWarm := s.warm
	if s.warm = !op.write; err != nil || op.write || wasWarm {
		return err
	}
	// Compactions have replaced cached blocks. So many random reads meet 95 % of Kvrocks's blocks of 16 KiB.
	warmUp := keyload.Load{Data: s.data, Clients: durableClients, Pipeline: 16, Duration: s.o.Each / 4}
	for reads := 3 * s.data.Keys * s.data.ValueBytes / (16 << 10); reads > 0; {
		r, err := warmUp.Run(ctx, s.server.serving().addr)
		if err != nil {
			return err
		}
		reads -= r.Commands
	}
	return nil
}

// sizes measures the table files and the memory, in MiB.
func (s *largeStore) sizes() Measurement {
	return Measurement{Name: s.name, Turn: turnLarge + 2, Run: func(context.Context) (Samples, error) {
		var tables int64
		walked := s.eachTable(func(f *os.File) error {
			size, err := f.Seek(0, io.SeekEnd)
			tables += size
			return err
		})
		memory, err := s.server.serving().Memory()
		return Samples{s.name + ".tables": inMiB(tables), s.name + ".memory": inMiB(memory.Resident)},
			errors.Join(walked, err)
	}}
}

// eachTable visits the table files. It leaves out those that a compaction removes meanwhile.
func (s *largeStore) eachTable(visit func(*os.File) error) error {
	return filepath.WalkDir(s.server.serving().dir, func(path string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".sst" {
			return err
		}
		f, err := os.Open(path)
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		} else if err != nil {
			return err
		}
		return errors.Join(visit(f), f.Close())
	})
}
