package app

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cli/test/restoretest"
)

func TestSecondBackupOfTheDay(t *testing.T) {
	inSite(t, func(s *site) {
		a := s.backedUp()
		s.run(s.nightly(a), 6, "--again")
		s.run(s.nightly(a)+" --again", 0, "_2:default")
		feed, doctor := " -c archive-default --nodes "+a.GRPC, "zankv-cdc doctor --nodes "+a.GRPC
		s.run("zankv-cdc changefeed pause"+feed, 0)
		s.must(os.RemoveAll(s.archive))
		s.run("zankv-cdc checkpoint set --partition all --snapshot"+feed, 0)
		s.run("zankv-cdc changefeed resume"+feed, 0)
		s.do(a.db[0], "SET noon 1")
		s.archived()
		s.run(doctor, 1, "until the next backup can be restored")
		s.run(s.nightly(a), 0, "_3:default")
		s.do(a.db[0], "SET evening 1")
		s.archived()
		s.run(doctor, 0)
		s.run(s.nightly(a), 6)
		b := s.start("dc-b", 1)
		s.run(s.restore(b, "--to latest"), 0)
		restoretest.Same(s.T, "the result", s.content(b), s.content(a))
	})
}

func TestArchiveWithoutBackup(t *testing.T) {
	inSite(t, func(s *site) {
		a := s.start("dc-a", 1)
		s.do(a.db[0], "SET a:1 1")
		s.run(s.nightly(a)+" --table a", 0)
		s.run("zankv-cdc doctor --nodes "+a.GRPC, 0, "no backup of all keys", "--again")
		s.run(s.nightly(a)+" --again", 0)
		if strings.Contains(s.run("zankv-cdc doctor --nodes "+a.GRPC, 0), "no backup of all keys") {
			s.Error("the finding stays")
		}
	})
}

func TestOverdueBackup(t *testing.T) {
	inSite(t, func(s *site) {
		a := s.start("dc-a", 1)
		s.do(a.db[0], "SET a:1 1")
		nightly := s.nightly(a) + " --overdue-after 1m"
		s.run(nightly, 0)
		s.pass(2 * time.Minute)
		s.run("zankv-cdc doctor --json --nodes "+a.GRPC, 1, "backup-overdue")
		s.run(nightly+" --again", 0)
		s.archived()
		s.run("zankv-cdc doctor --nodes "+a.GRPC, 0)
	})
}

func TestLimitIsNamed(t *testing.T) {
	inSite(t, func(s *site) {
		a := s.start("dc-a", 1)
		s.fill(a.db[0])
		s.run(s.nightly(a)+" --qps 1", 0, "--qps 1 limits it")
		s.run("restore --qps 1 --nodes "+a.GRPC+" --data "+s.data, 0, "left; --qps 1 limits it")
	})
}
