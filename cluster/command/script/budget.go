package script

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"runtime/metrics"
	"time"
)

// The default bounds of a run. A partition evaluates nothing else while a script runs. Redis lets
// other clients end a script after the same time; here the script ends by itself.
const (
	DefaultTime   = 5 * time.Second
	DefaultMemory = 256 << 20
)

// ErrLimit ends a script that needs too much time or memory. The errors that wrap it are replies.
var ErrLimit = errors.New("the script was ended and changed nothing")

const (
	// checkSteps is the number of instructions between two looks at the clock and the heap.
	checkSteps = 4096
	// checkBytes is the number of bytes in new strings after which the heap is checked early.
	checkBytes = 16 << 20
	// longest bounds a single string.
	longest = 64 << 20
)

// budget bounds a run. gopher-lua calls Done before each instruction.
type budget struct {
	context.Context
	steps    int // until the next check
	bytes    int // of new strings since the last check
	deadline time.Time
	limit    time.Duration
	memory   uint64
	heap     uint64 // size of the heap at the first check; 0 before it
	err      error  // why the run has to end
}

var ended = func() chan struct{} {
	c := make(chan struct{})
	close(c)
	return c
}()

func (b *budget) begin(limit time.Duration, memory uint64) {
	if limit == 0 {
		limit = DefaultTime
	}
	if memory == 0 {
		memory = DefaultMemory
	}
	*b = budget{Context: context.Background(), steps: checkSteps, deadline: time.Now().Add(limit), limit: limit, memory: memory}
}

// Done implements context.Context. The channel is closed if the run has to end.
func (b *budget) Done() <-chan struct{} {
	if b.steps--; b.steps >= 0 {
		return nil
	}
	if b.check() != nil {
		return ended
	}
	return nil
}

// Err implements context.Context.
func (b *budget) Err() error { return b.err }

// end makes the run end with an error, whatever the script does.
func (b *budget) end(err error) {
	if b.err == nil {
		b.err = err
	}
	b.steps = 0
}

func (b *budget) check() error {
	if b.err != nil {
		return b.err
	}
	b.steps, b.bytes = checkSteps, 0
	switch heap := heapSize(); {
	case time.Now().After(b.deadline):
		b.end(fmt.Errorf("ERR the script ran for more than %s: %w", b.limit, ErrLimit))
	case b.heap == 0:
		b.heap = heap
	case heap > b.heap+b.memory:
		// Much of it may be garbage, or belong to others.
		if runtime.GC(); heapSize() > b.heap+b.memory {
			b.endMemory()
		}
	}
	return b.err
}

func (b *budget) endMemory() {
	b.end(fmt.Errorf("ERR the script needs more than %d MiB of memory: %w", b.memory>>20, ErrLimit))
}

// heapSize returns the size of all objects in the process, garbage included.
func heapSize() uint64 {
	sample := [1]metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
	metrics.Read(sample[:])
	return sample[0].Value.Uint64()
}

// work counts steps for a library function that takes longer than an instruction.
func (f frame) work(steps int) {
	b := &f.m.budget
	if b.steps -= steps; b.steps < 0 {
		f.stopIf(b.check())
	}
}

// allocate checks the memory for a new string before it is made.
func (f frame) allocate(size int) {
	b := &f.m.budget
	if size < 0 || size > longest || uint64(size) > b.memory {
		b.endMemory()
		f.stopIf(b.err)
	}
	f.work(size >> 6)
	if b.bytes += size; b.bytes > checkBytes {
		f.stopIf(b.check())
	}
}

func (f frame) stopIf(err error) {
	if err != nil {
		f.RaiseError("%s", err.Error())
	}
}
