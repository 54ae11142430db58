package main

import (
	"testing"

	"github.com/zankv/zankv/cluster/store"
)

func TestPartitionsOfKeys(t *testing.T) {
	for _, hash := range []string{store.HashCRC16, store.HashMurmur3} {
		cut := store.Partitioning{Hash: hash, Partitions: 1000}
		for _, key := range []string{"", "user:1", "{a}b", "a{}b{c}", "a{b", "}a{b}}", "\xff\x80"} {
			if s := (source{cut.PartitionOf([]byte(key)), cut.Partitions, hash}); !s.has([]byte(key)) {
				t.Errorf("%+v lacks %q", s, key)
			}
		}
	}
}
