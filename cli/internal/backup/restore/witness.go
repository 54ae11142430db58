package restore

import (
	"cmp"
	"math"
	"slices"

	"github.com/zankv/zankv/backupfmt"
)

const (
	maxWitnesses = 8
	// never is the expiry of a witness that has none.
	never int64 = math.MaxInt64
)

// witness is the key of a window that lives longest. It tells a later run whether the target still has the window.
type witness struct {
	key    []byte
	expiry int64 // in ms since 1970; 0 while the window has no key
	// small says that the key has one piece, so that DUMP is cheap. sum is the checksum of that, or 0.
	small bool
	sum   uint32
}

// consider makes a key the witness if it is a better one. rec is its last piece.
func (w *witness) consider(key []byte, rec *backupfmt.Record) {
	expiry := cmp.Or(rec.Facts.ExpireAt, never)
	if expiry > w.expiry || expiry == w.expiry && rec.Begins && !w.small {
		w.key, w.expiry, w.small = append([]byte{}, key...), expiry, rec.Begins
	}
}

// witnesses are those of a journal, oldest first. Earlier releases note only Keys, none of which expires.
type witnesses struct {
	Keys [][]byte `json:"witnesses,omitempty"`
	// Sums are 0 for large keys, and if the login may not read.
	Sums     []uint32 `json:"sums,omitempty"`
	Expiries []int64  `json:"expiries,omitempty"`
}

// add keeps the witnesses that live longest, and among those the latest.
func (all *witnesses) add(w *witness) {
	all.Keys, all.Sums, all.Expiries = append(all.Keys, w.key), append(all.Sums, w.sum), append(all.Expiries, w.expiry)
	if len(all.Keys) > maxWitnesses {
		all.dropShortestLived()
	}
}

func (all *witnesses) dropShortestLived() {
	i := slices.Index(all.Expiries, slices.Min(all.Expiries))
	all.Keys, all.Sums = slices.Delete(all.Keys, i, i+1), slices.Delete(all.Sums, i, i+1)
	all.Expiries = slices.Delete(all.Expiries, i, i+1)
}

// dropExpired prepares the witnesses of a journal that was read. now is in ms since 1970.
func (all *witnesses) dropExpired(now int64) {
	if n := len(all.Keys); len(all.Sums) != n || len(all.Expiries) != n {
		all.Sums, all.Expiries = make([]uint32, n), slices.Repeat([]int64{never}, n)
	}
	for len(all.Keys) > 0 && slices.Min(all.Expiries) <= now {
		all.dropShortestLived()
	}
}

// ask reports whether the target has any of the witnesses, and whether all checksums are as noted.
func (all *witnesses) ask(c *conn) (present, unchanged bool, err error) {
	sums, exist := make([]uint32, len(all.Keys)), make([]string, len(all.Keys))
	for i, key := range all.Keys {
		c.command("EXISTS", key).answer = &exist[i]
		if all.Sums[i] != 0 {
			c.command("DUMP", key).sum = &sums[i]
		}
	}
	if err := c.wait(); err != nil {
		return false, false, err
	}
	return slices.Contains(exist, ":1"), slices.Equal(sums, all.Sums), nil
}
