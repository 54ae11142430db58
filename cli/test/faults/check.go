package faults

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// key is what the writer knows about a key. The writer has one command at a time under way for it.
type key struct {
	name string
	busy bool
	// value is the last one that was acknowledged or read, or Nil.
	value string
	// uncertain holds the values of failed writes. Each may still take effect, once.
	uncertain []string
	// A key with a TTL is written once. It expires between earliest and latest. latest is zero while
	// the write is uncertain.
	ttl              time.Duration
	earliest, latest time.Time
}

func newKey(name string) *key { return &key{name: name, value: Nil} }

// wrote records a write that ends now.
func (k *key) wrote(value string, began time.Time, ttl time.Duration, acknowledged bool) {
	k.ttl, k.earliest = ttl, began.Add(ttl)
	if acknowledged {
		k.value, k.latest = value, time.Now().Add(ttl)
	} else {
		k.uncertain = append(k.uncertain, value)
	}
}

// read records a read that ends now, and returns an error if the key can't have that value.
func (k *key) read(value string, began time.Time, slack time.Duration) error {
	slack += time.Millisecond // the unit of expiry
	if i := slices.Index(k.uncertain, value); i >= 0 {
		k.value, k.uncertain, k.latest = value, slices.Delete(k.uncertain, i, i+1), time.Now().Add(k.ttl)
	}
	switch early, late := time.Until(k.earliest), began.Sub(k.latest); {
	case k.ttl > 0 && value == Nil && k.value != Nil && early > slack:
		return fmt.Errorf("key %s is gone %v before its expiry", k.name, early)
	case k.ttl > 0 && value == Nil:
		return nil
	case value != k.value:
		return fmt.Errorf("key %s is %s: want %s, or one of the uncertain writes %v", k.name, value, k.value, k.uncertain)
	case k.ttl > 0 && late > slack:
		return fmt.Errorf("key %s exists %v after its expiry", k.name, late)
	}
	return nil
}

// Check stops the writer. It fails the test if a read was wrong, if an acknowledged write is lost, or
// if the replicas don't become equal. All voters must run.
func (w *Writer) Check() {
	w.c.T.Helper()
	w.CheckData()
	w.c.Await("equal replicas", w.c.Equal)
}

// CheckData is Check without the comparison of replicas. It needs only a leader of each partition.
func (w *Writer) CheckData() {
	w.c.T.Helper()
	w.Stop()
	if w.Acknowledged() == 0 {
		w.c.T.Fatal("no write was acknowledged")
	}
	for partition, keys := range w.mu.keys {
		for batch := range slices.Chunk(keys, 500) {
			w.c.Await("the keys of "+Partition(partition).String(), func() error { return w.readAll(w.c.Leader(partition), batch) })
		}
	}
	w.c.Must(w.Violations())
}

func (w *Writer) readAll(n *Node, keys []*key) error {
	command := []string{"MGET"}
	for _, k := range keys {
		command = append(command, k.name)
	}
	began := time.Now()
	reply, err := n.Do(command...)
	if err != nil {
		return err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for i, value := range strings.Split(reply, " ") {
		w.judgeLocked(keys[i], value, began, n)
	}
	return nil
}

// Violations returns the wrong results of reads so far, or nil.
func (w *Writer) Violations() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	all := w.mu.violations
	if len(all) == 0 {
		return nil
	}
	return fmt.Errorf("%d wrong reads, first:\n%w", len(all), errors.Join(all[:min(len(all), maxViolations)]...))
}
