package bench

import (
	"context"
	"errors"
	"slices"

	"github.com/zankv/zankv/cli/test/processes"
)

// build is a set of ZanKV's programs, which its options name.
type build struct {
	name string
	o    *Options
}

// builds is our build, and then that of Options.Base if there is one. It is a System without
// processes of its own.
type builds struct {
	all    []build
	rounds int
}

func newBuilds(o *Options) *builds {
	b := &builds{all: []build{{"ours", o}}}
	if o.Base != "" {
		base, programs := *o, processes.BinariesIn(o.Base)
		base.Zankv, base.ZankvCDC = programs.Zankv, programs.CDC
		b.all = append(b.all, build{"base", &base})
	}
	return b
}

func (b *builds) Name() string { return "the builds of ZanKV" }

func (b *builds) Check() (err error) {
	for _, each := range b.all {
		programs := each.o.binaries()
		err = errors.Join(err, built(programs.Zankv, programs.CDC, programs.Backup, programs.Restore))
	}
	return err
}

func (b *builds) Version(ctx context.Context) (string, error) {
	last := b.all[len(b.all)-1]
	v, err := version(ctx, last.o.Zankv)
	if len(b.all) > 1 {
		v = "base: " + last.o.Zankv + ", " + v
	}
	return v, err
}

func (b *builds) Start(context.Context) error { return nil }
func (b *builds) Stop()                       {}

// nextOrder returns the builds for a round. They take turns at going first.
func (b *builds) nextOrder() []build {
	order := slices.Clone(b.all)
	if b.rounds++; b.rounds%2 == 0 {
		slices.Reverse(order)
	}
	return order
}

// row shows the sample "section.ours.sample", divided by that of the base if there is one.
func (b *builds) row(what, section, sample string) Row {
	r := Row{What: what, Of: section + ".ours." + sample}
	if len(b.all) > 1 {
		r.Over = section + ".base." + sample
	}
	return r
}
