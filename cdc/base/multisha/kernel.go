package multisha

import (
	"crypto/sha256"
	"encoding/binary"
)

// maxLanes is the number of lanes of the widest kernel.
const maxLanes = 16

// kernel is vector code that compresses one block in each of its lanes. The zero kernel stands for
// none.
type kernel struct {
	lanes int
	// cost is the number of blocks that crypto/sha256 hashes in the time of one call, rounded up.
	cost int
}

// chosen is the fastest kernel on this CPU.
var chosen = choose()

// Pays reports whether a Batch can hash n messages faster than crypto/sha256 on this CPU. If not, a
// caller saves some 20 ns a message by hashing them directly.
func Pays(n int) bool { return chosen.lanes > 0 && n > chosen.cost }

// pays reports whether the kernel hashes the messages faster than crypto/sha256. The last message
// is the longest, and the kernel is called once for each of its blocks.
func (k kernel) pays(group []message) bool {
	blocks := 0
	for _, m := range group {
		blocks += m.blocks()
	}
	return blocks > k.cost*group[len(group)-1].blocks()
}

// laneState has the eight words of SHA-256's state for each lane. A row is one vector.
type laneState [8][maxLanes]uint32

// initial is the state before the first block (FIPS 180-4, 5.3.3).
var initial = func() (s laneState) {
	words := [8]uint32{0x6a09e667, 0xbb67ae85, 0x3c6ef372, 0xa54ff53a, 0x510e527f, 0x9b05688c, 0x1f83d9ab, 0x5be0cd19}
	for i := range s {
		for lane := range s[i] {
			s[i][lane] = words[i]
		}
	}
	return s
}()

// sum stores the result of a lane whose message has ended.
func (s *laneState) sum(lane int, sum *[sha256.Size]byte) {
	for i := range s {
		binary.BigEndian.PutUint32(sum[4*i:], s[i][lane])
	}
}
