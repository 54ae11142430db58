package iobudget

// Strain describes a disk for which clients have had to wait during most of the last seconds. The zero value says that
// the disk keeps up.
type Strain struct {
	// Operations counts the clients' reads and the log's syncs in a second. Bytes counts what the log, flushes and
	// compactions write in a second.
	Operations, Bytes float64
	// ByBound means that writers pause for flushes and compactions that run at the operator's bound.
	ByBound bool
}

// ByOperations reports whether the operations take more of the disk's time than the bytes. Compactions read about as
// much as is written, and more where they compress it.
func (s Strain) ByOperations() bool { return s.Operations > 2.5*s.Bytes/StepBytes*stepCost }

const (
	// strainIntervals is the number of intervals that a Strain covers.
	strainIntervals = 200
	// A strain begins when clients have waited in strainFrom of the intervals, and lasts down to strainUntil. With one
	// threshold, a load that wavers would restart the alert's clock again and again.
	strainFrom, strainUntil = 0.6, 0.3
)

type strainMeter struct {
	mean Strain
	// The shares of the intervals in which clients have waited, and in which they did so for the operator's bound.
	held, bounded float64
	shown         bool
}

func (m *strainMeter) add(held, bounded bool, operations, bytes float64) {
	m.mean.Operations += (operations - m.mean.Operations) / strainIntervals
	m.mean.Bytes += (bytes - m.mean.Bytes) / strainIntervals
	m.held, m.bounded = nextShare(m.held, held), nextShare(m.bounded, bounded)
	m.mean.ByBound = m.bounded > m.held/2
	m.shown = m.held >= strainFrom || m.shown && m.held >= strainUntil
}

func nextShare(share float64, counts bool) float64 {
	if share -= share / strainIntervals; counts {
		share += 1.0 / strainIntervals
	}
	return share
}

// Strain says whether the disk is the limit, and how.
func (b *Budget) Strain() Strain {
	if b == nil {
		return Strain{}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.mu.strain.shown {
		return Strain{}
	}
	return b.mu.strain.mean
}
