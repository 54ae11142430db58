package resp

import (
	"testing"
	"time"

	"github.com/zankv/zankv/cluster/command"
)

func TestLatencies(t *testing.T) {
	s := new(Server)
	s.stats.init()
	s.slowFrom.Store(int64(time.Hour))
	m := meter{srv: s, session: &session{tenant: new(tenant)}}
	for _, d := range []time.Duration{0, 16383, 16384, time.Millisecond, time.Minute} {
		m.note(command.Lookup([]byte("set")), int64(d), nil, false)
	}
	m.tally.flush()
	all := s.Latencies()
	l := all["set"]
	if len(all) != 1 || l.Count != 5 || l.Total != time.Minute+time.Millisecond+32767 || len(l.Below) != 21 {
		t.Errorf("%+v", all)
	}
	for bound, want := range map[float64]uint64{16384e-9: 2, 32768e-9: 3, 524288e-9: 3, 1048576e-9: 4, 17.179869184: 4} {
		if got := l.Below[bound]; got != want {
			t.Errorf("%d below %g s, want %d", got, bound, want)
		}
	}
}
