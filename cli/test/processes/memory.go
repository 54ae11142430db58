package processes

import (
	"context"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
)

// Memory is a process's resident memory in bytes.
type Memory struct {
	Resident int64
	Peak     int64 // since the process started
}

// Memory returns the memory of a running process.
func (p *Process) Memory() (Memory, error) { return memoryOf(p.PID()) }

func memoryOf(pid int) (m Memory, err error) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return m, fmt.Errorf("processes: %w", err)
	}
	for name, field := range map[string]*int64{"VmRSS:": &m.Resident, "VmHWM:": &m.Peak} {
		_, rest, _ := strings.Cut(string(status), name)
		if _, err := fmt.Sscan(rest, field); err != nil {
			return Memory{}, fmt.Errorf("processes: %s of process %d: %w", name, pid, err)
		}
		*field <<= 10
	}
	return m, nil
}

// sampleEvery is the interval between MemoryDuring's samples.
const sampleEvery = 20 * time.Millisecond

// MemoryDuring returns the highest memory that it samples while do runs, and do's error. The
// process may end meanwhile.
func (p *Process) MemoryDuring(do func() error) (most Memory, err error) {
	ctx, stop := context.WithCancel(context.Background())
	pid := p.PID()
	var sampling sync.WaitGroup
	sampling.Go(func() {
		for again := true; again; again = wait.For(ctx, sampleEvery) == nil {
			if now, err := memoryOf(pid); err == nil {
				most = Memory{Resident: max(most.Resident, now.Resident), Peak: max(most.Peak, now.Peak)}
			}
		}
	})
	err = do()
	stop()
	sampling.Wait()
	return most, err
}

// Measure runs the process to its end, and returns the duration and its peak memory in bytes. It
// samples the peak, because the kernel's figure for an ended child includes the parent's memory.
func (p *Process) Measure(ctx context.Context) (took time.Duration, peak int64, err error) {
	began := time.Now()
	if err := p.Start(); err != nil {
		return 0, 0, err
	}
	defer p.Kill()
	most, err := p.MemoryDuring(func() error { return p.Wait(ctx) })
	if err != nil {
		err = fmt.Errorf("%w\n%s", err, p.LogTail())
	}
	return time.Since(began), most.Peak, err
}
