package wal_test

import (
	"errors"
	"fmt"
	"log"
	"os"

	"go.etcd.io/etcd/raft/v3/raftpb"

	"github.com/zankv/zankv/wal"
)

// The entries of two raft groups share one write and one sync, and survive a restart.
func Example() {
	dir, err := os.MkdirTemp("", "wal-")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	options := wal.Options{Dir: dir, SegmentBytes: 1 << 20}

	l, err := wal.Open(options)
	if err != nil {
		log.Fatal(err)
	}
	err = l.Append([]wal.Update{
		{Group: 1, Entries: []raftpb.Entry{{Term: 1, Index: 1, Data: []byte("an order")}}, MustSync: true},
		{Group: 2, Entries: []raftpb.Entry{{Term: 1, Index: 1, Data: []byte("a payment")}}, MustSync: true},
	})
	if err := errors.Join(err, l.Close()); err != nil {
		log.Fatal(err)
	}

	if l, err = wal.Open(options); err != nil {
		log.Fatal(err)
	}
	defer l.Close()
	group := l.Group(2)
	entries, err := group.Entries(group.FirstIndex(), group.LastIndex()+1, 1<<20)
	if err != nil {
		log.Fatal(err)
	}
	for _, e := range entries {
		fmt.Printf("%d-%d %s\n", e.Term, e.Index, e.Data)
	}
	// Output: 1-1 a payment
}
