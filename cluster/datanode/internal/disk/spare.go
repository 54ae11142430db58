package disk

import (
	"errors"
	"fmt"
	"math"

	"github.com/zankv/zankv/cdc/base/bytesize"
	"github.com/zankv/zankv/cluster/monitoring/health"
	"github.com/zankv/zankv/cluster/partition/logshare"
	"github.com/zankv/zankv/wal"
)

// ErrHeld is the error for space that the log could free only at a consumer's expense.
var ErrHeld = errors.New("the rest is log")

// Spare is the space for optional work, such as a growth or a rebalancing. Only a full disk or a missing replica may
// take the log that consumers hold.
type Spare struct {
	// Bytes can be written without costing a consumer its position. It is negative if one is about to lose it.
	Bytes int64
	// Holder names the consumer that holds the most. It is "" if consumers set no limit.
	Holder string
}

var unlimited = Spare{Bytes: math.MaxInt64}

// spareOf returns the space whose use leaves the log a cap that has room for the holds. It inverts logCap.next.
func spareOf(o *SpaceOptions, d *health.Disk, log *wal.Stats, held *logshare.Held) Spare {
	if held == nil || held.Bytes == 0 || d.Size == 0 {
		return unlimited
	}
	keep := min(logshare.SpaceFor(held.Bytes)+o.LogSegmentBytes, log.DiskBytes)
	if keep <= leastSegments*o.LogSegmentBytes {
		return unlimited
	}
	need := keep + leftForWrites(d)
	if o.LogDiskBytes == 0 {
		need = max(need, min(keep+leftByDefault(d), keep*crowdedShare))
	}
	// The further segment leaves work the time to give its space back before the cap falls.
	return Spare{Bytes: roomForLog(o, d, log) - need - o.LogSegmentBytes, Holder: held.Largest}
}

// Spare returns the space for optional work on the data directory's disk.
func (s *Space) Spare() Spare { return s.last.Load().spare }

// ClaimSpare is Claim for optional work. It fails with ErrHeld, and ends the claim, as soon as the copy would cost a
// consumer its position. That can happen late, and with 0 bytes, because a stopped consumer holds more and more.
func (s *Space) ClaimSpare(partition string, bytes uint64) error {
	spare := s.Spare()
	if left := spare.Bytes - int64(s.claims.besides(partition)); spare.Holder != "" && int64(bytes) > left {
		_ = s.Claim(partition, 0) // ending a claim can't fail
		return fmt.Errorf("its disk can spare %s: %w that %s needs", bytesize.Text(max(left, 0)), ErrHeld, spare.Holder)
	}
	return s.Claim(partition, bytes)
}
