package drills

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
)

// The bank's keys are in one partition. The journal is a list that sorts between the two halves of the accounts, and
// needs several chunks.
const (
	accounts, cents = 20, 100
	journal         = "bank:{b}:10-journal"
	pages, pageSize = 100, 40_000
)

func account(n int) string { return fmt.Sprintf("bank:{b}:%02d", n) }

func (d *drill) openBank() {
	noise, page := rand.NewChaCha8([32]byte{}), make([]byte, pageSize)
	for range pages {
		_, _ = noise.Read(page)
		d.must(d.primary.clients[0].RPush(d.ctx, journal, page).Err())
	}
	for n := range accounts {
		d.must(d.primary.clients[0].HSet(d.ctx, account(n), "cents", cents).Err())
	}
}

// transfer moves money from the first half of the accounts to the second.
func (d *drill) transfer() {
	for n := range accounts / 2 {
		amount := 1 + d.rng.Int64N(9)
		sure(d.primary.clients[0].TxPipelined(d.ctx, func(p redis.Pipeliner) error {
			p.HIncrBy(d.ctx, account(n), "cents", -amount)
			p.HIncrBy(d.ctx, account(accounts-1-n), "cents", amount)
			return p.LSet(d.ctx, journal, 0, amount).Err()
		}))(d)
	}
}

func (d *drill) balances(c *cluster) (all []int) {
	for n := range accounts {
		all = append(all, sure(c.clients[0].HGet(d.ctx, account(n), "cents").Int())(d))
	}
	return all
}

// audit returns an error if a cluster has a part of a transfer, or of the journal.
func (d *drill) audit(c *cluster) error {
	sum := 0
	for _, balance := range d.balances(c) {
		sum += balance
	}
	if n := sure(c.clients[0].LLen(d.ctx, journal).Result())(d); sum != accounts*cents || n != pages {
		return fmt.Errorf("%s has %d cents and %d pages, want %d and %d", c, sum, n, accounts*cents, pages)
	}
	return nil
}

// slowLine is a connection of a syncer that reads 200 KB a second, until it is cut.
type slowLine struct {
	net.Conn
	cut *atomic.Bool
}

func (c slowLine) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if pass(time.Duration(n) * 5 * time.Microsecond); c.cut.Load() {
		return 0, syscall.ENETDOWN
	}
	return n, err
}

// tearStandby lets the primary die while a full sync copies the journal. It returns the primary's last balances.
func (d *drill) tearStandby() (last []int) {
	d.stopSending()
	d.transfer()
	last = d.balances(d.primary)
	d.pad(d.primary)
	d.dropLog(d.primary)
	host, cut := d.primary.Host.Neighbour(), &atomic.Bool{}
	dial := func(ctx context.Context, address string) (net.Conn, error) {
		conn, err := host.Dial(ctx, address)
		if err != nil {
			return nil, err
		}
		return slowLine{conn, cut}, nil
	}
	syncer := d.spawnOn(dial, d.story.of("syncer"), d.syncCommands(d.primary, d.standby)[0])
	defer syncer.end()
	for began := time.Now(); d.audit(d.standby) == nil; pass(time.Second / 2) {
		if time.Since(began) > 3*time.Minute {
			d.Fatal("no sync tears the standby")
		}
	}
	cut.Store(true)
	d.stop(d.primary)
	return last
}

// dieInFullSync checks rule 15. It ends with two equal clusters. With linked, both syncers run through the way back.
func (d *drill) dieInFullSync(linked bool) {
	d.openBank()
	if linked {
		d.link(d.standby)
	}
	d.catchUp()
	backups := d.TempDir()
	d.run("backup --qps 0 --nodes " + d.standby.GRPC + " --data-dir " + backups)
	last := d.tearStandby()
	pass(5 * time.Second)
	if linked {
		d.link(d.primary)
	} else {
		d.unlink(d.standby)
	}
	d.primary, d.standby, d.report = d.standby, d.primary, nil
	d.model.failOver()
	failover := d.command("failover")
	way := regexp.MustCompile(`(?m)^ +zankv-repair (undo|apply) .*`).FindAllString(d.run(failover, 3).String(), -1)
	if len(way) != 2 || d.audit(d.primary) == nil {
		d.Fatalf("want a torn cluster and two commands, got %q", way)
	}
	if d.manualOnly {
		way = []string{d.command("--command fullsync"), d.command("apply fullsync.plan")}
	}
	d.run("backup --again --nodes "+d.primary.GRPC+" --data-dir "+backups, 3)
	d.run(strings.TrimSpace(strings.Replace(way[0], "BACKUP-DIR", backups, 1)))
	d.run(strings.TrimSpace(way[1]))
	d.run("zankv-repair fullsync --nodes " + d.primary.GRPC)
	d.run(failover, 7)
	d.must(errors.Join(d.audit(d.primary), d.differences(d.primary)))

	d.transfer()
	d.start(d.standby)
	if linked {
		d.link(d.standby)
		pass(time.Minute)
		if got := d.balances(d.standby); !slices.Equal(got, last) {
			d.Fatalf("before failback, the old primary has the balances %d, want %d", got, last)
		}
		d.finish(d.spawn(d.failbackLine("--export-only")))
	} else {
		d.failbackWith("--export-only")
	}
	d.unsent = nil
	d.must(errors.Join(d.audit(d.primary), d.audit(d.standby)))
	d.do("delprefix bank:")
}

func TestDeathInAFullSync(t *testing.T) {
	play(t, 1, setup{partitions: [2]int{2, 3}, delay: farAway, sentinel: true}, func(d *drill) {
		d.work(40)
		for _, linked := range []bool{true, false} { // the second standby has dropped its log
			d.dieInFullSync(linked)
			d.verify()
		}
	})
}
