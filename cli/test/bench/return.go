package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/zankv/zankv/cli/test/bench/keyload"
	"github.com/zankv/zankv/cli/test/processes"
)

// returnSection measures what a node that catches up from the log costs the clients of the others.
func returnSection(o *Options) Section {
	return Section{
		Name: "return", About: "one of 3 nodes with 6 partitions misses 600 bytes × --keys of writes, and returns",
		Measurements: []Measurement{{
			Name: "return", Turn: turnPrefix, Longer: time.Hour,
			Run: func(ctx context.Context) (Samples, error) { return measureReturn(ctx, o) },
		}},
		Rows: []Row{
			{What: "longest write while it catches up, ms", Of: "return.during.ms", AtMost: 100},
			{What: "  before it returns, ms", Of: "return.before.ms"},
			{What: "bytes that another node reads / missed bytes", Of: "return.read.share", AtMost: 1.25},
			{What: "it catches up at, MiB/s", Of: "return.mibps"},
		},
	}
}

func measureReturn(ctx context.Context, o *Options) (Samples, error) {
	const valueBytes, keys = 30_000, 60
	c, err := o.startCluster(ctx, "return", processes.Options{Nodes: 3, Partitions: 6, Replicas: 3})
	if err != nil {
		return nil, err
	}
	defer removeCluster(c)
	stays, away := c.Nodes[0], c.Nodes[2]
	addr, missed := stays.Bound(localNamespace), 600*int64(o.Keys)
	fill := keyload.Mix{Data: keyload.Data{Keys: keys, ValueBytes: valueBytes}, Operations: []string{setString}}
	err = away.Stop(ctx)
	for n := int64(0); n < missed && err == nil; n += keys * valueBytes {
		err = by(4, 5, fill).Each(ctx, addr)
	}
	if err := cmp.Or(err, rested(ctx, stays.PID(), c.Nodes[1].PID())); err != nil {
		return nil, err
	}
	probe := by(6, 1, fill)
	probe.ValueBytes, probe.Every, probe.Duration = 100, 20*time.Millisecond, 2*o.Each
	before, err := probe.Run(ctx, addr)
	readBefore, readErr := bytesRead(stays.PID())
	if err := errors.Join(err, readErr, away.Start()); err != nil {
		return nil, err
	}
	began, longest := time.Now(), time.Duration(0)
	probe.Duration = time.Second / 2
	for behind := true; behind; {
		during, err := probe.Run(ctx, addr)
		if err := cmp.Or(err, away.Alive()); err != nil {
			return nil, err
		}
		_, err = processes.Get(ctx, away.HTTP(), "/node/allready")
		longest, behind = max(longest, during.Longest), err != nil
	}
	read, err := bytesRead(stays.PID())
	return Samples{
		"return.before.ms": before.Longest.Seconds() * 1000, "return.during.ms": longest.Seconds() * 1000,
		"return.read.share": float64(read-readBefore) / float64(missed),
		"return.mibps":      inMiB(missed) / time.Since(began).Seconds(),
	}, err
}

// bytesRead returns the bytes of all of a process's calls to read, cached or not.
func bytesRead(pid int) (n int64, err error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/io", pid))
	if err == nil {
		_, err = fmt.Sscanf(string(text), "rchar: %d", &n)
	}
	return n, err
}
