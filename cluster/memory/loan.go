package memory

import (
	"context"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
)

// A process can't know whether it has its machine or control group to itself. So its caches have small parts,
// and borrow the rest of their shares. All processes watch the same figure, the system's available memory, and
// so they stop growing together.

const (
	// Caches borrow while more than this share of the memory is available.
	borrowAbove = 1.0 / 4
	// Below this share they give memory back. In between they keep their sizes, so that they don't swing.
	repayBelow = 1.0 / 8
	// loanInterval is the time between two looks. Caches can't fill an eighth of the memory that fast.
	loanInterval = 250 * time.Millisecond
	// mostLoan keeps the shards of the row cache small enough to be resized in a few milliseconds.
	mostLoan = 32 * gib
)

// Loans holds the most bytes that each cache may borrow.
type Loans struct{ BlockCache, RowCache int64 }

// planLoans lets each cache that isn't fixed reach a sixteenth of so many bytes. A hit in the row cache saves
// most, so that also gets an eighth of the memory that the usual sizes don't need.
func (p *Parts) planLoans(fixed Parts, bytes, nodes int64) {
	loan := func(fixed, part, total int64) int64 {
		if fixed != 0 {
			return 0
		}
		return min(max(total-part, 0), mostLoan)
	}
	p.Loans.BlockCache = loan(fixed.BlockCache, p.BlockCache, bytes/16)
	p.Loans.RowCache = loan(fixed.RowCache, p.RowCache, (bytes/16+max(bytes-nodes*Ample, 0)/8)/nodes)
}

// Borrower is a cache that can grow beyond its part. It begins without a loan.
type Borrower interface {
	// Borrowed returns the bytes that it has taken beyond its part.
	Borrowed() int64
	// Lend sets how many bytes it may take beyond its part. It frees any excess before it returns.
	Lend(bytes int64)
}

// Lend lets a cache borrow up to most bytes while memory is available. It returns when ctx ends, or at once if
// there is nothing to lend or no gauge.
func Lend(ctx context.Context, to Borrower, most int64, available Gauge) {
	if most == 0 || available == nil {
		return
	}
	for loan := int64(0); ; {
		next := most
		switch share := available(); {
		case share < repayBelow:
			next = min(loan, to.Borrowed()) / 2
		case share < borrowAbove:
			next = min(loan, to.Borrowed())
		}
		if next != loan {
			loan = next
			to.Lend(loan)
		}
		if wait.For(ctx, loanInterval) != nil {
			return
		}
	}
}
