package restore

import "time"

// A node stores keys most cheaply if they arrive in ascending order, as a backup has them. But it runs
// only one batch of a connection at a time. So consecutive batches take different connections, and
// only as many are under way as keep the node busy, because those can overtake each other.

const (
	// leastAhead is the number of batches that keep a nearby node busy.
	leastAhead = 4
	// One more batch may be under way for each batchTime that the fastest answer has taken.
	batchTime = time.Millisecond
	// readyBatches wait for their turn. So the backup is read while the node works.
	readyBatches = 16
)

// sender writes the batches of all connections, in the order in which they were flushed.
type sender struct {
	ready chan addressed
	over  chan struct{}
}

type addressed struct {
	to *conn
	*batch
}

func startSender() *sender {
	s := &sender{ready: make(chan addressed, readyBatches), over: make(chan struct{})}
	go s.run()
	return s
}

// stop ends the sender. All its connections must be closed.
func (s *sender) stop() {
	close(s.ready)
	<-s.over
}

func (s *sender) run() {
	defer close(s.over)
	var w window
	for b := range s.ready {
		if b.full() { // a short one would make the node look faster than it is
			w.enter(b.answered)
		}
		b.to.write(b.batch)
	}
}

// window bounds the full batches that are under way.
type window struct {
	sent    []sentBatch   // the oldest first
	fastest time.Duration // 0 before the first answer
}

type sentBatch struct {
	at       time.Time
	answered <-chan time.Time
}

// enter returns when the next batch may be sent.
func (w *window) enter(answered <-chan time.Time) {
	for len(w.sent) >= leastAhead+int(w.fastest/batchTime) {
		oldest := w.sent[0]
		if took := (<-oldest.answered).Sub(oldest.at); w.fastest == 0 || took < w.fastest {
			w.fastest = max(took, 1)
		}
		w.sent = w.sent[1:]
	}
	w.sent = append(w.sent, sentBatch{time.Now(), answered})
}
