// Package freeport finds TCP ports for servers that tests and benchmarks start, and may start again on the
// same port.
//
// The ports lie below the range that the kernel uses for outgoing connections. So nothing takes the
// port of a stopped server before its restart. A process takes ports in blocks, and holds a lock on
// each block until it ends. So two processes never choose the same port between choosing and using
// it. No port is given out twice.
package freeport

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"sync"

	"github.com/zankv/zankv/cdc/base/filelock"
)

const (
	firstPort  = 15000
	lastPort   = 32000
	blockPorts = 250
)

// ports has the ports that this process has taken and not given out.
var ports struct {
	sync.Mutex
	next, end int        // the unused part of the last block
	locks     []*os.File // of all blocks, never closed
}

// Find returns n ports of 127.0.0.1 on which nothing listens. No other caller gets them.
func Find(n int) ([]int, error) {
	found := make([]int, 0, n)
	for len(found) < n {
		p, err := Range(1)
		if err != nil {
			return nil, err
		}
		found = append(found, p)
	}
	return found, nil
}

// Range finds n consecutive ports like those of Find, and returns the first. n is at most 250.
func Range(n int) (first int, err error) {
	ports.Lock()
	defer ports.Unlock()
	for {
		for ports.next+n <= ports.end {
			first = ports.next
			ports.next += n
			if allFree(first, n) {
				return first, nil
			}
		}
		if err := takeBlock(); err != nil {
			return 0, err
		}
	}
}

func allFree(first, n int) bool {
	for p := first; p < first+n; p++ {
		if !free(p) {
			return false
		}
	}
	return true
}

func takeBlock() error {
	const blocks = (lastPort - firstPort) / blockPorts
	for _, b := range rand.Perm(blocks) {
		first := firstPort + b*blockPorts
		f, err := os.OpenFile(filepath.Join(os.TempDir(), fmt.Sprintf("zankv-test-ports-%d.lock", first)), os.O_CREATE|os.O_RDWR, 0o666)
		if errors.Is(err, os.ErrPermission) {
			continue // another user's
		}
		if err != nil {
			return fmt.Errorf("freeport: ports: %w", err)
		}
		if filelock.Take(f) != nil {
			_ = f.Close() // another process's
			continue
		}
		ports.next, ports.end, ports.locks = first, first+blockPorts, append(ports.locks, f)
		return nil
	}
	return fmt.Errorf("freeport: all blocks of ports from %d to %d are taken by other tests", firstPort, lastPort)
}

// free reports whether nothing listens on a port, on any interface.
func free(port int) bool {
	l, err := net.Listen("tcp", net.JoinHostPort("", strconv.Itoa(port)))
	if err != nil {
		return false
	}
	_ = l.Close()
	return true
}
