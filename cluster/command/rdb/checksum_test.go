package rdb

import (
	"hash/crc64"
	"math/rand/v2"
	"testing"
)

func TestChecksumInTwoPieces(t *testing.T) {
	data := make([]byte, 200)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data)
	table := crc64.MakeTable(jones)
	for end := range data {
		got, want := Checksum(0).update(data[:end/3]).update(data[end/3:end]), ^crc64.Update(^uint64(0), table, data[:end])
		if uint64(got) != want {
			t.Fatalf("%d bytes: got %x, want %x", end, got, want)
		}
	}
}
