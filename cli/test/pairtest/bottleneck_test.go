package pairtest

import (
	"context"
	"fmt"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/admin"
	"github.com/zankv/zankv/cli/internal/cdc/doctor"
	"github.com/zankv/zankv/replay/syncer"
)

// narrow carries 1 MB a second in each direction.
type narrow struct{ net.Conn }

func (c narrow) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	time.Sleep(time.Duration(n) * time.Microsecond)
	return n, err
}

func (c narrow) Write(p []byte) (int, error) {
	time.Sleep(time.Duration(len(p)) * time.Microsecond)
	return c.Conn.Write(p)
}

//zankv:test norace
func TestDoctorNamesTheBottleneckOfAFullSync(t *testing.T) {
	for _, c := range []struct {
		name      string
		narrowTo  string
		bandwidth int64
		stage     changefeed.Stage
		code      changefeed.Code
	}{
		{"a limit", "", 1 << 20, changefeed.StageQuota, changefeed.CodeBandwidth},
		{"the line from the source", "dc-a", 0, changefeed.StageLogRead, changefeed.CodeLineSlow},
		{"the line to the target", "dc-b", 0, changefeed.StageSink, changefeed.CodeLineSlow},
	} {
		t.Run(c.name, func(t *testing.T) {
			Bubble(t, func(t *testing.T) {
				a, b := NewSide(t, "dc-a", 1), NewSide(t, "dc-b", 1)
				for i := range 300 {
					MustSet(t, a, fmt.Sprint("key", i), strings.Repeat("x", 100_000))
				}
				network := direct.Network(Context(t))
				dial := direct.Dial(func(ctx context.Context, address string) (net.Conn, error) {
					conn, err := network(ctx, address)
					if err == nil && address == map[string]string{a.ID: a.GRPC, b.ID: b.GRPC}[c.narrowTo] {
						conn = narrow{conn}
					}
					return conn, err
				})
				run(t, syncer.Options{Source: []string{a.GRPC}, Target: []string{b.GRPC}, Compression: new("none"),
					Bandwidth: &c.bandwidth, Dial: []grpc.DialOption{dial.Option()}})
				time.Sleep(15 * time.Second)
				all, f := examine(t, a)
				if len(all) != 2 || all[0].Code != changefeed.CodeNeedsSync ||
					all[1].Code != c.code || all[1].Stage != c.stage {
					t.Errorf("halfway: %+v", all)
				}
				if rate := f.Progress[0].Figures.BytesPerSecond; rate < 0.7e6 || rate > 1.4e6 {
					t.Errorf("the saved throughput is %.0f B/s, want about 1 MB/s", rate)
				}
				time.Sleep(time.Minute)
				if all, _ := examine(t, a); len(all) > 0 {
					t.Errorf("afterwards: %+v", all)
				}
			})
		})
	}
}

// examine returns the findings about a cluster's only changefeed.
func examine(t *testing.T, s *Side) ([]doctor.Finding, *admin.Status) {
	synctest.Wait() // for a save that is due at this moment
	client, err := admin.Dial([]string{s.GRPC})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	all, err := client.List(Context(t), "")
	if err != nil || len(all) != 1 {
		t.Fatalf("%d changefeeds: %v", len(all), err)
	}
	return doctor.Examine(&all[0], nil, time.Now()), &all[0]
}
