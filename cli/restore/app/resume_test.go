package app

import (
	"encoding/json"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cli/test/restoretest"
)

// backedUp returns a cluster in the bubble, with keys, a backup and an archive.
func (s *site) backedUp() *server {
	a := s.start("dc-a", 2)
	s.fill(a.db[0])
	s.run(s.nightly(a), 0)
	s.archived()
	return a
}

func TestHalfAListIsNeverTakenForTheWhole(t *testing.T) {
	inSite(t, func(s *site) {
		a, b := s.backedUp(), s.start("dc-b", 1)
		want := s.content(a)
		s.killAt(s.restore(b, "--to latest --if-absent"), "RPUSH")
		s.killAt(s.restore(a, "--to latest"), "RPUSH")
		s.archived()
		s.changeMachine()
		s.run(s.restore(a, "--to latest --anew"), 3, "the archive has its half-written keys")
		s.run(s.restore(a, "--to latest --only a"), 3, "the archive has its half-written keys")
		s.run(s.restore(a, "--if-absent"), 3, "--if-absent would keep its half-written keys")
		s.run(s.restore(a, "--to latest"), 0, "starting from all:", "continuing the restore that began")
		s.run(s.restore(b, "--to latest --if-absent"), 0, "continuing the restore that began")
		restoretest.Same(s.T, "the archive's own cluster", s.content(a), want)
		restoretest.Same(s.T, "another cluster", s.content(b), want)
	})
}

func TestResumedRestoreWritesOnlyChangedKeysAgain(t *testing.T) {
	inSite(t, func(s *site) {
		a, b := s.start("dc-a", 2), s.start("dc-b", 1)
		s.fill(a.db[0])
		s.do(a.db[1], "SET last 1")
		s.run(s.nightly(a), 0)
		s.killAt(s.restore(b, ""), "last")
		s.do(b.db[0], "DEL a:s1", "PERSIST b:s2", "HSET a:h3 g 3", "HPERSIST a:h1 FIELDS 1 f", "ZADD a:z4 3 x",
			"LMOVE b:l5 b:l5 LEFT RIGHT", "XGROUP CREATE a:x6 g 0", "SET b:j7 [1]", "LSET a:list 5 x")
		s.run(s.restore(b, ""), 0, "restored 9 keys of the earlier run again", "76 keys restored")
		restoretest.Same(s.T, "the result", s.content(b), s.content(a))
	})
}

func TestRestoresOfOtherTablesGoOn(t *testing.T) {
	inSite(t, func(s *site) {
		a := s.backedUp()
		s.killAt(s.restore(a, "--only a"), "RPUSH")
		s.archived()
		if s.run(s.restore(a, "--to latest --only b --if-absent"), 0, "is unfinished, too"); !s.unfinished(a) {
			s.Fatal("the first restore is forgotten")
		}
		if s.run(s.restore(a, "--only a --anew"), 0, "this run replaces"); s.unfinished(a) {
			s.Fatal("the first restore isn't replaced")
		}
	})
}

func TestAbandon(t *testing.T) {
	inSite(t, func(s *site) {
		s.backedUp()
		b := s.start("dc-b", 1)
		s.killAt(s.restore(b, "--to latest"), "RPUSH")
		s.run(s.restore(b, "--abandon --dry-run"), 0, "1 restore into default of cluster dc-b would be abandoned")
		s.run(s.nightly(b), 3, "it would displace those in")
		s.run("backup --nodes "+b.GRPC+" --data-dir "+s.TempDir(), 1, "the backup was taken, but may lack keys")
		s.run(s.restore(b, "--to latest --abandon"), 0, "--to latest", "1 restore into default of cluster dc-b abandoned")
		if left := s.hiddenFiles("hmru"); s.unfinished(b) || len(left) > 0 {
			s.Fatalf("the restore is still reported, or has left %q", left)
		}
		s.run(s.nightly(b), 0)
	})
}

func TestResumedRestoreNeedsItsBackup(t *testing.T) {
	inSite(t, func(s *site) {
		s.backedUp()
		b, c := s.start("dc-b", 1), s.start("dc-c", 1)
		s.killAt(s.restore(b, "--to latest"), "RPUSH")
		s.do(c.db[0], "SET k v")
		s.run(s.nightly(c), 0)
		s.archived()
		s.must(os.Remove(s.hiddenFiles("h")[0]))
		s.run("backup prune --keep 1s "+s.data, 0, "removed all:")
		s.run(s.restore(b, "--to latest"), 3, "its backup is gone")
		if s.run(s.restore(b, "--to latest --anew"), 0, "a backup of cluster dc-c", "1 key restored"); s.unfinished(b) {
			s.Fatal("the first restore isn't replaced")
		}
	})
}

func TestSecondRunTakesOver(t *testing.T) {
	inSite(t, func(s *site) {
		a, b := s.backedUp(), s.start("dc-b", 1)
		for _, c := range []struct {
			options       string
			first, second int
		}{{"", 6, 0}, {"--to latest", 0, 6}} { // temporary files have one user
			ended := make(chan int, 1)
			go func() {
				code, _ := s.runOn(s.Context(), s.office, s.restore(b, c.options))
				ended <- code
			}()
			s.pass(time.Second)
			if s.run(s.restore(b, c.options), c.second); <-ended != c.first {
				s.Fatalf("%q: want exit %d of the first run", c.options, c.first)
			}
			restoretest.Same(s.T, "the result", s.content(b), s.content(a))
		}
	})
}

func TestBeforeTheFlush(t *testing.T) {
	inSite(t, func(s *site) {
		a := s.backedUp()
		want := s.content(a)
		s.do(a.db[0], "FLUSHDB")
		s.archived()
		var line struct{ TS string }
		s.must(json.Unmarshal([]byte(s.run("zankv-cdc tail -q --op range --no-digests -n 1 --nodes "+a.GRPC, 0)), &line))
		s.run(s.restore(a, "--dry-run --to "+line.TS), 0, "include a FLUSHDB", "--before "+line.TS)
		s.run(s.restore(a, "--to latest --before "+line.TS), 2, "choose one")
		s.run(s.restore(a, "--before "+line.TS), 0)
		restoretest.Same(s.T, "the result", s.content(a), want)
		if s.archived(); strings.Contains(s.run(s.restore(a, "--dry-run --to latest"), 0), "FLUSHDB") {
			s.Error("restore warns of a flush that was undone")
		}
	})
}

func TestDryRunCountsExistingKeys(t *testing.T) {
	inSite(t, func(s *site) {
		a, b := s.backedUp(), s.start("dc-b", 1)
		s.do(a.db[1], "MSET x 1 y 1")
		s.do(a.db[2], "SET x 1")
		s.do(b.db[0], "MSET a:s1 1 a:list 1 other 1")
		s.do(b.db[1], "SET y 2")
		s.archived()
		before := s.content(b)
		s.run(s.restore(b, "--to latest --dry-run"), 0, "database 0: 2 existing keys would be overwritten",
			"database 1: 1 existing key would", "database 2: 0 existing keys")
		s.run(s.restore(b, "--dry-run --if-absent"), 0, "2 existing keys would be left alone")
		s.run(s.restore(b, "--dry-run --json --only a:s*"), 0, `"databases":[{"number":0,"existing":1}]`)
		if restoretest.Same(s.T, "the target", s.content(b), before); s.unfinished(b) || s.hiddenFiles("hmru") != nil {
			s.Fatal("a dry run has left a mark")
		}
	})
}

// A transaction that can't read its key ends the replica, so half a stream must not count as unreadable.
func TestHalfAStreamInATransaction(t *testing.T) {
	inSite(t, func(s *site) {
		a := s.backedUp()
		s.killAt(s.restore(a, "--only a:stream"), "000000008")
		_, err := a.db[0].TxPipelined(s.Context(), func(p redis.Pipeliner) error {
			p.Persist(s.Context(), "a:stream")
			return p.Dump(s.Context(), "a:stream").Err()
		})
		if !redis.HasErrorPrefix(err, "the stream is incomplete") {
			s.Fatal(err)
		}
	})
}
