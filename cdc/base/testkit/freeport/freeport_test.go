package freeport

import (
	"net"
	"strconv"
	"testing"
)

// TestFind checks that nobody gets a port twice, or one on which a server listens.
func TestFind(t *testing.T) {
	first, err := Range(2)
	if err != nil {
		t.Fatal(err)
	}
	ports.Lock()
	next := ports.next
	ports.Unlock()
	if next != first+2 {
		t.Errorf("after %d and %d comes %d", first, first+1, next)
	}
	l, err := net.Listen("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(next)))
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	seen := map[int]bool{first: true, first + 1: true, next: true}
	found, err := Find(blockPorts)
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range found {
		if seen[p] || p < firstPort || p >= lastPort {
			t.Errorf("port %d", p)
		}
		seen[p] = true
	}
}
