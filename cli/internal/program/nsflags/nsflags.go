// Package nsflags has the options for the settings of a namespace. They come from meta.Options.
package nsflags

import (
	"errors"
	"fmt"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/program"
	"github.com/zankv/zankv/cluster/meta"
)

// Flags returns an option for each setting of a new namespace. Parsing them fills ns, except for
// the password: call SetPassword.
func Flags(ns *meta.Namespace) []cli.Flag {
	ns.Partitions, ns.Replicas, ns.ConflictPolicy = 4, 3, meta.ConflictDefault
	flags := []cli.Flag{
		&cli.BoolFlag{Name: "no-forward", Action: func(_ *cli.Context, no bool) error { ns.Forward = !no; return nil }, Usage: "reply ERR_CLUSTER_CHANGED instead of forwarding commands to the leader"},
	}
	for i := range meta.Options {
		o := &meta.Options[i]
		switch {
		case o.Flag == "" || o.Flag == "forward": // no-forward is its opposite
		case o.Flag == "password":
			flags = append(append(flags, &cli.StringFlag{Name: o.Flag, Usage: o.Usage}), program.PasswordFlags()...)
		case o.Switch():
			flags = append(flags, &cli.BoolFlag{Name: o.Flag, Usage: o.Usage, Action: switchTo(o, ns)})
		default:
			flags = append(flags, &cli.GenericFlag{Name: o.Flag, Usage: o.Usage, Value: &value{o, ns}})
		}
	}
	return flags
}

// switchTo returns the action of a setting that is either true or false.
func switchTo(o *meta.Option, ns *meta.Namespace) func(*cli.Context, bool) error {
	return func(c *cli.Context, on bool) error {
		err := o.Set(ns, fmt.Sprint(on))
		if !c.IsSet("partition-hash") {
			ns.ImplyHash()
		}
		return err
	}
}

// value is a setting as an option.
type value struct {
	option *meta.Option
	ns     *meta.Namespace
}

// Set implements cli.Generic.
func (v *value) Set(text string) error { return v.option.Set(v.ns, text) }

// String implements cli.Generic.
func (v *value) String() string {
	if v.option == nil { // package flag makes one
		return ""
	}
	return v.option.Text(v.ns)
}

// Changes returns an option for each setting that can change.
func Changes() (flags []cli.Flag) {
	for i := range meta.Options {
		if o := &meta.Options[i]; o.Flag != "" && o.Fixed == "" {
			usage := o.Usage
			if o.Switch() {
				usage += "; `BOOL` is true or false"
			}
			flags = append(flags, &cli.StringFlag{Name: o.Flag, Usage: usage})
			if o.Flag == "password" {
				remove := &cli.BoolFlag{Name: "no-password", Usage: "remove the password"}
				flags = append(append(flags, program.PasswordFlags()...), remove)
			}
		}
	}
	return flags
}

// Change is a setting that a command line changes, with its new value.
type Change struct {
	*meta.Option
	Text string
}

// Given returns what a command line with Changes asks for. It is an error if that is nothing.
func Given(c *cli.Context) (all []Change, err error) {
	password, newPassword, err := passwordChange(c)
	if err != nil {
		return nil, err
	}
	for i := range meta.Options {
		switch o := &meta.Options[i]; {
		case o.Flag == "password" && newPassword:
			all = append(all, Change{o, password})
		case o.Flag != "" && c.IsSet(o.Flag):
			all = append(all, Change{o, c.String(o.Flag)})
		}
	}
	if len(all) == 0 {
		return nil, failure.Misuse(errors.New("give at least one setting; see " + c.Command.HelpName + " --help"))
	}
	return all, nil
}
