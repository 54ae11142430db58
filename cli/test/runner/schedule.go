package main

import "sync"

// schedule starts batches in order. A batch begins beside the last packages of the earlier ones,
// because those mostly wait, and would leave the cores idle.
type schedule struct {
	overlap int // the most packages that may be unfinished when a batch begins

	mu         sync.Mutex
	fewer      *sync.Cond
	unfinished int
	running    sync.WaitGroup
}

func newSchedule(overlap int) *schedule {
	s := &schedule{overlap: overlap}
	s.fewer = sync.NewCond(&s.mu)
	return s
}

// start waits for a batch's turn, and calls run in a goroutine. run calls ended after each package.
func (s *schedule) start(b *batch, run func(ended func())) {
	if b.alone {
		s.wait()
		defer s.wait()
	}
	left := len(b.packages)
	s.admit(left)
	s.running.Go(func() {
		run(func() { left--; s.release(1) })
		s.release(left) // go test may end without reporting its packages
	})
}

// wait returns when all started batches have ended.
func (s *schedule) wait() { s.running.Wait() }

func (s *schedule) admit(packages int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for s.unfinished > s.overlap {
		s.fewer.Wait()
	}
	s.unfinished += packages
}

func (s *schedule) release(packages int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.unfinished -= packages
	s.fewer.Signal()
}
