package app

import (
	"fmt"

	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/program"
	"github.com/zankv/zankv/cli/internal/repair/apply"
	"github.com/zankv/zankv/cli/internal/repair/contents"
	"github.com/zankv/zankv/cli/internal/repair/plan"
	"github.com/zankv/zankv/cli/internal/term"
)

// dryRun prints the plan's lines, and names the keys that apply would leave.
func (a *applying) dryRun(further []int) error {
	c, left := a.c, 0
	o := apply.Options{
		Databases: map[int]apply.Sides{0: a.sides}, Through: a.through, Since: a.sequel.Since, DryRun: true,
	}
	for _, number := range further {
		if err := a.openExisting(number, o.Databases); err != nil {
			return err
		}
	}
	o.Next = func() (*plan.Entry, error) {
		e, err := a.plan.Next()
		if err != nil {
			return nil, err
		}
		_, err = fmt.Fprintf(c.App.Writer, "%s %s\n", e.Choice, e.Name())
		if _, checked := o.Databases[e.Database]; !checked {
			e.Choice = plan.Leave
		}
		return e, err
	}
	o.Report = func(group []*apply.Outcome) error {
		for _, one := range group {
			if e := one.Entry; one.Left != "" && (e.Choice == plan.Put || !one.Same) {
				left++
				fmt.Fprintf(c.App.ErrWriter, "would leave alone: line %d, %s: %s\n", e.Line, e.Name(), term.Plain(one.Left))
			}
		}
		return nil
	}
	if _, err := apply.Run(c.Context, o); err != nil || left == 0 {
		return err
	}
	return failure.New(failure.Conflict, a.planAgain(leftAdvice), "%s would be left", term.Count(left, "key"))
}

// openExisting opens a further database, unless a cluster lacks it. A dry run must not create one.
func (a *applying) openExisting(number int, into map[int]apply.Sides) error {
	var sides [2]*contents.Live
	for i, home := range []*contents.Live{a.sides.A, a.sides.B} {
		if home == nil {
			continue
		}
		all, err := home.Databases(a.c.Context)
		if err != nil {
			return err
		}
		if sides[i] = all[number]; sides[i] == nil {
			program.Warn(a.c.App, fmt.Sprintf("not checked: database %d, which %s lacks", number, home.Cluster()))
			return nil
		}
	}
	d, err := apply.Connect(a.c.Context, sides[0], sides[1], a.c.String("password"))
	if err == nil {
		into[number], a.closers = d, append(a.closers, d.Close)
	}
	return err
}
