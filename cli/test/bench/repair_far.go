package bench

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cli/test/processes"
	"github.com/zankv/zankv/cluster/nodeapi"
)

const (
	farRepairName = "repair-far"
	// farDiffAtMost and farApplyAtMost are the longest times (s) that the section accepts.
	farDiffAtMost, farApplyAtMost = 8, 30
)

// farRepair has lists that diverge between the clusters of a farPair.
type farRepair struct {
	*farPair
	lists  int
	pushes int // to each list so far
}

// farRepairSection measures how long it takes to find and resolve diverged lists between two distant sites.
func farRepairSection(o *Options) Section {
	r := &farRepair{farPair: &farPair{o: o, name: "repairfar", partitions: 16}, lists: min(max(o.Keys/100, 1), 10_000)}
	s := Section{
		Name: farRepairName, Systems: []System{r.farPair},
		About: fmt.Sprintf("repair of %d diverged lists, with 100 ms of round trip between the sites", r.lists),
	}
	for site, tool := range []string{"primary", "standby"} {
		name := r.name + ".tool-" + tool
		row := func(what, sample string, atMost float64) {
			s.Rows = append(s.Rows, Row{What: what + ", tool at " + tool + ", s", Of: name + sample, AtMost: atMost})
		}
		row("diff", ".diff.s", farDiffAtMost)
		row("diff --since", ".since.s", farDiffAtMost)
		row("apply --prefer here", ".here.s", farApplyAtMost)
		row("apply --prefer there", ".there.s", farApplyAtMost)
		s.Measurements = append(s.Measurements, Measurement{
			Name: name, Turn: turnSwitch,
			Run: func(ctx context.Context) (Samples, error) { return r.measure(ctx, name, site) },
		})
	}
	return s
}

// measure repairs the lists once for each side, with the tool at a site. Each repair follows one kind of diff.
func (r *farRepair) measure(ctx context.Context, name string, site int) (Samples, error) {
	samples, undo := Samples{}, filepath.Join(r.o.Dir, r.name+".undo")
	for winner, run := range []struct {
		diff, prefer string
		flags        []string
	}{{"diff", "here", nil}, {"since", "there", []string{"--since", "last-switch"}}} {
		if err := r.diverge(ctx); err != nil {
			return nil, err
		}
		began := time.Now()
		if err := r.diff(ctx, site, r.lists, run.flags...); err != nil {
			return nil, err
		}
		samples[name+"."+run.diff+".s"], began = time.Since(began).Seconds(), time.Now()
		_, err := r.repair(ctx, site, "conflicts", "apply", "--all", "--prefer", run.prefer, "--no-confirm",
			"--undo", undo, "--nodes", r.addr(0, processes.GRPCPort), "--other", r.addr(1, processes.GRPCPort))
		if err != nil {
			return nil, err
		}
		samples[name+"."+run.prefer+".s"] = time.Since(began).Seconds()
		if err := os.Remove(undo); err != nil {
			return nil, err
		}
		if err := r.verify(ctx, winner); err != nil {
			return nil, err
		}
	}
	return samples, nil
}

// diverge pushes to each list in both clusters while the syncers are stopped. It returns when both
// clusters have recorded all lists as diverged.
func (r *farRepair) diverge(ctx context.Context) error {
	for _, syncer := range r.syncers {
		stopProcess(syncer)
	}
	web := direct.HTTP(1, func(ctx context.Context, address string) (net.Conn, error) {
		return r.line.Ends[1].Dial(ctx, "tcp", address)
	})
	defer web.CloseIdleConnections()
	_, err := nodeapi.Client{HTTP: web}.Do(ctx, nodeapi.Request{
		Method: http.MethodPost, Address: r.addr(1, processes.HTTPPort), Target: "/synceronly?enable=false",
	})
	if err != nil {
		return err
	}
	r.pushes++
	for _, site := range []int{1, 0} {
		_, err := r.eachList(ctx, site, func(p redis.Pipeliner, key string) { p.RPush(ctx, key, r.entry(site)) })
		if err != nil {
			return err
		}
	}
	if _, err := r.repair(ctx, 1, "close", "--nodes", r.addr(1, processes.GRPCPort)); err != nil {
		return err
	}
	for _, syncer := range r.syncers {
		if err := syncer.Start(); err != nil {
			return err
		}
	}
	return wait.Until(ctx, processes.Sparingly(func(ctx context.Context) error {
		for site := range r.clusters {
			nodes := r.addr(site, processes.GRPCPort)
			out, err := r.repair(ctx, site, "conflicts", "list", "--diverged", "--json",
				"--limit", "0", "--nodes", nodes)
			if err != nil {
				return err
			}
			if got := strings.Count(out, "\n"); got != r.lists {
				return fmt.Errorf("diverged lists at %s: got %d, want %d", nodes, got, r.lists)
			}
		}
		return nil
	}))
}

// entry returns the last entry that was pushed at a site.
func (r *farRepair) entry(site int) string { return fmt.Sprintf("push %d at site %d", r.pushes, site) }

// eachList sends one command for each list to the cluster at a site.
func (r *farRepair) eachList(ctx context.Context, site int, add func(redis.Pipeliner, string)) ([]redis.Cmder, error) {
	options := r.client(site)
	options.ReadTimeout, options.MaxRetries = time.Minute, -1
	client := redis.NewClient(&options)
	defer client.Close()
	return client.Pipelined(ctx, func(p redis.Pipeliner) error {
		for i := range r.lists {
			add(p, "cart:"+strconv.Itoa(i))
		}
		return nil
	})
}

// diff runs diff at a site, and checks the number of differences.
func (r *farRepair) diff(ctx context.Context, site, want int, flags ...string) error {
	args := []string{"diff", "--a", r.addr(0, processes.GRPCPort), "--b", r.addr(1, processes.GRPCPort)}
	line := slices.Concat(r.line.Ends[site].Wrapper, []string{r.o.binaries().Repair}, args, flags)
	done, err := processes.Run(ctx, line[0], line[1:]...)
	if err != nil {
		return err
	}
	if got := strings.Count(done.Stdout, "\n"); got != want || done.Code != min(want, 1) {
		return fmt.Errorf("%s: exit code %d: got %d differences, want %d\n%s",
			done.Line, done.Code, got, want, done.Stderr)
	}
	return nil
}

// verify checks that the clusters are equal, and that each list ends with the winner's entry.
func (r *farRepair) verify(ctx context.Context, winner int) error {
	if err := r.diff(ctx, 0, 0); err != nil {
		return err
	}
	replies, err := r.eachList(ctx, 0, func(p redis.Pipeliner, key string) { p.LIndex(ctx, key, -1) })
	if err != nil {
		return err
	}
	for _, reply := range replies {
		if reply.(*redis.StringCmd).Val() != r.entry(winner) {
			return fmt.Errorf("after the repair: got %v, want %s", reply, r.entry(winner))
		}
	}
	return nil
}
