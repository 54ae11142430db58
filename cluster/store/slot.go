package store

import (
	"bytes"
	"iter"

	"github.com/twmb/murmur3"
)

// Slots is the number of hash slots of Redis Cluster.
const Slots = 16384

// Slot returns the hash slot of a logical key, as Redis Cluster defines it: CRC-16/XMODEM modulo
// 16384. The hash covers the text between the first { and the first } after it, or the whole key if
// there is no such text. Source: the Redis Cluster specification, "Hash tags".
func Slot(key []byte) uint16 {
	return crc16(hashTag(key)) % Slots
}

func hashTag(key []byte) []byte {
	open := bytes.IndexByte(key, '{')
	if open < 0 {
		return key
	}
	rest := key[open+1:]
	end := bytes.IndexByte(rest, '}')
	if end <= 0 {
		return key
	}
	return rest[:end]
}

// PartitionBySlot returns the partition of a key under `partition_hash: crc16`. Consecutive slots
// share a partition. partitions is in [1, Slots].
func PartitionBySlot(key []byte, partitions uint32) uint32 {
	return PartitionOfSlot(Slot(key), partitions)
}

// PartitionOfSlot returns the partition that holds a slot.
func PartitionOfSlot(slot uint16, partitions uint32) uint32 {
	return uint32(slot) * partitions / Slots
}

// PartitionByMurmur3 returns the partition of a key under `partition_hash: murmur3`, as ZanKV's
// SDKs compute it: the 32-bit hash with seed 0, modulo the number of partitions, which is at least
// 1.
func PartitionByMurmur3(key []byte, partitions uint32) uint32 {
	return murmur3.Sum32(key) % partitions
}

// Partitioning describes how a namespace is split into partitions.
type Partitioning struct {
	Hash       string // crc16 or murmur3
	Partitions uint32
}

// PartitionOf returns the partition of a key.
func (c Partitioning) PartitionOf(key []byte) uint32 {
	if c.Partitions == 1 {
		return 0
	}
	if c.Hash == HashMurmur3 {
		return PartitionByMurmur3(key, c.Partitions)
	}
	return PartitionBySlot(key, c.Partitions)
}

// PartitionOfPrefix returns the partition of all keys that begin with a prefix. It returns false unless
// the prefix has a whole hash tag that decides the partition.
func (c Partitioning) PartitionOfPrefix(prefix []byte) (uint32, bool) {
	if c.Hash == HashMurmur3 || len(hashTag(prefix)) == len(prefix) {
		return 0, false
	}
	return c.PartitionOf(prefix), true
}

// Numbers is a set of Count partition numbers: First, First+Step, and so on.
type Numbers struct{ First, Step, Count uint32 }

// At returns the number at index i, which is below Count.
func (n Numbers) At(i uint32) uint32 { return n.First + i*n.Step }

// Index returns the index of a number; false if the set doesn't contain it.
func (n Numbers) Index(number uint32) (i uint32, ok bool) {
	if number < n.First || n.Count == 0 {
		return 0, false
	}
	i = (number - n.First) / n.Step
	return i, i < n.Count && n.At(i) == number
}

// All iterates over the numbers in ascending order.
func (n Numbers) All() iter.Seq[uint32] {
	return func(yield func(uint32) bool) {
		for i := range n.Count {
			if !yield(n.At(i)) {
				return
			}
		}
	}
}

// Sharing returns the partitions under the cut other that can hold a key of this cut's partition
// number. other belongs to another namespace, or to the same one in another cluster.
//
// Partitions by slots share keys if their slots overlap. With murmur3 and P and Q partitions, two
// partitions share keys if their numbers are equal modulo the greatest common divisor of P and Q.
// Different hashes are unrelated, so then Sharing returns all partitions. It does the same for an
// unknown hash or an invalid cut.
func (c Partitioning) Sharing(number uint32, other Partitioning) Numbers {
	all := Numbers{First: 0, Step: 1, Count: other.Partitions}
	if c.Hash != other.Hash || number >= c.Partitions || other.Partitions == 0 {
		return all
	}
	switch {
	case c.Hash == HashMurmur3:
		step := gcd(c.Partitions, other.Partitions)
		return Numbers{First: number % step, Step: step, Count: other.Partitions / step}
	case c.Hash == HashCRC16 && c.Partitions <= Slots && other.Partitions <= Slots:
		first := PartitionOfSlot(c.firstSlot(number), other.Partitions)
		last := PartitionOfSlot(c.firstSlot(number+1)-1, other.Partitions)
		return Numbers{First: first, Step: 1, Count: last - first + 1}
	}
	return all
}

// Shares reports whether partition number of this cut and partition with of other can hold the same
// key. It is also true if with isn't in other, because then the answer is unknown.
func (c Partitioning) Shares(number uint32, other Partitioning, with uint32) bool {
	_, ok := c.Sharing(number, other).Index(with)
	return ok || with >= other.Partitions
}

// The values of a namespace's partition_hash.
const (
	HashCRC16   = "crc16"
	HashMurmur3 = "murmur3"
)

// firstSlot returns the first slot of a partition by slots. For the number after the last partition
// it returns Slots.
func (c Partitioning) firstSlot(number uint32) uint16 {
	return uint16((number*Slots + c.Partitions - 1) / c.Partitions)
}

func gcd(a, b uint32) uint32 {
	for b != 0 {
		a, b = b, a%b
	}
	return a
}

func crc16(p []byte) uint16 {
	var crc uint16
	for _, b := range p {
		crc = crc<<8 ^ crcTable[byte(crc>>8)^b]
	}
	return crc
}

var crcTable = makeCRCTable()

func makeCRCTable() (t [256]uint16) {
	const polynomial = 0x1021
	for i := range t {
		crc := uint16(i) << 8
		for range 8 {
			if crc&0x8000 != 0 {
				crc = crc<<1 ^ polynomial
			} else {
				crc <<= 1
			}
		}
		t[i] = crc
	}
	return t
}
