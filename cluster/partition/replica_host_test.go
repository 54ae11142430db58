package partition

import (
	"sync/atomic"
	"time"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command"
)

// fakeObserver calls the functions that are set. It listens if it has onApplied.
type fakeObserver struct {
	tracked   bool
	onChange  func(keys [][]byte)
	onApplied func(ev *event.Event, told int64)
}

// observe returns the fakeObserver of o, and adds one if there is none.
func observe(o *Options) *fakeObserver {
	if o.Observer == nil {
		o.Observer = new(fakeObserver)
	}
	return o.Observer.(*fakeObserver)
}

func (f *fakeObserver) Tracked() bool  { return f.tracked }
func (f *fakeObserver) Listened() bool { return f.onApplied != nil }

func (f *fakeObserver) OnChange(keys [][]byte, _ []command.Writer) {
	if f.onChange != nil {
		f.onChange(keys)
	}
}

func (f *fakeObserver) OnApplied(ev *event.Event, _ []command.Writer, told int64) {
	if f.onApplied != nil {
		f.onApplied(ev, told)
	}
}

// onPublish is a ScriptHost that runs whenever a script publishes.
type onPublish func()

func (f onPublish) Subscribers(bool, []byte) int64 { f(); return 0 }

func (onPublish) AnswerScript(_ command.ScriptMode, spec *command.Spec, _ [][]byte, reply *command.Reply) {
	reply.Error("ERR unexpected " + spec.Name)
}

// checkedWhen is a WallClock that counts as checked once the flag is set.
type checkedWhen struct{ flag *atomic.Bool }

func (checkedWhen) Now() time.Time  { return time.Now() }
func (c checkedWhen) Checked() bool { return c.flag.Load() }
