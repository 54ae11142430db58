package iobudget

// Strain describes a disk for which clients have had to wait during most of the last seconds. The zero value says that
// the disk keeps up.
type Strain struct {
	// Operations counts the clients' reads and the log's syncs in a second. Bytes counts what the log, flushes and
	// compactions write in a second.
	Operations, Bytes float64
}

// ByOperations reports whether the operations take more of the disk's time than the bytes. Compactions read about as
// much as is written, and more where they compress it.
func (s Strain) ByOperations() bool { return s.Operations > 2.5*s.Bytes/StepBytes*stepCost }

// strainIntervals is the number of intervals that a Strain covers.
const strainIntervals = 200

type strainMeter struct {
	mean Strain
	held float64 // the share of the intervals in which clients have waited
}

func (m *strainMeter) add(held bool, operations, bytes float64) {
	m.mean.Operations += (operations - m.mean.Operations) / strainIntervals
	m.mean.Bytes += (bytes - m.mean.Bytes) / strainIntervals
	if m.held -= m.held / strainIntervals; held {
		m.held += 1.0 / strainIntervals
	}
}

// Strain says whether the disk is the limit, and how.
func (b *Budget) Strain() Strain {
	if b == nil {
		return Strain{}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.mu.strain.held < 0.6 {
		return Strain{}
	}
	return b.mu.strain.mean
}
