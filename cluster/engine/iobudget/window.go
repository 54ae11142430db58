package iobudget

import "sync"

// Class is a kind of work. Earlier classes go first.
type Class int

// The classes.
const (
	Read    Class = iota // a command's few reads
	CatchUp              // followers and consumers that are behind, and snapshots
	Batch                // the many reads of a pipeline or a large command
	Sweep                // backups, comparisons, searches of the log, index builds
	classes
)

// StepBytes is the size of one request of bulk work. Network disks count up to so much as one operation.
const StepBytes = 256 << 10

// The window is measured in reads of a block. On common network disks, a step takes as long as stepCost of them.
const (
	stepCost                 = 6
	leastWindow, firstWindow = 8, 16
)

// assured is the part of a class that runs whatever the window says.
var assured = [classes]int{Read: 8, CatchUp: stepCost, Batch: 4, Sweep: stepCost}

// window bounds the work that is at the disk.
type window struct {
	mu         sync.Mutex
	size, most int
	used       [classes]int
	waiting    [classes][]waiter
	// Since the last resize: the most that was in use, and the classes that have waited.
	peak   int
	waited [classes]bool
}

type waiter struct {
	cost  int
	admit chan struct{}
}

func (w *window) enter(c Class, cost int) {
	w.mu.Lock()
	if len(w.waiting[c]) == 0 && w.takeLocked(c, cost) {
		w.mu.Unlock()
		return
	}
	admit := make(chan struct{})
	w.waiting[c], w.waited[c] = append(w.waiting[c], waiter{cost, admit}), true
	w.mu.Unlock()
	<-admit
}

func (w *window) leave(c Class, cost int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.used[c] -= cost
	w.admitLocked()
}

func (w *window) takeLocked(c Class, cost int) bool {
	total, overtakes := cost, false
	for other, used := range w.used {
		total += used
		overtakes = overtakes || Class(other) < c && len(w.waiting[other]) > 0
	}
	if w.used[c] >= assured[c] && (overtakes || total > w.size) {
		return false
	}
	w.used[c], w.peak = w.used[c]+cost, max(w.peak, total)
	return true
}

func (w *window) admitLocked() {
	for c := range classes {
		for len(w.waiting[c]) > 0 && w.takeLocked(c, w.waiting[c][0].cost) {
			close(w.waiting[c][0].admit)
			w.waiting[c] = w.waiting[c][1:]
		}
	}
}

// resize scales the window. It grows only if somebody has waited. It reports whether clients have.
func (w *window) resize(factor float64) (clients bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if clients = w.waited[Read] || w.waited[Batch]; factor < 1 {
		w.size = max(int(factor*float64(min(w.size, w.peak))), leastWindow)
	} else if w.waited != [classes]bool{} {
		w.size = min(int(factor*float64(w.size))+1, w.most)
	}
	w.peak, w.waited = 0, [classes]bool{}
	w.admitLocked()
	return clients
}
