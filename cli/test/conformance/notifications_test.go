package conformance

import (
	"slices"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/command/commandtest"
	"github.com/zankv/zankv/cluster/command/keyevent"
)

// derived is the command layer with the notifications that its mutations lead to.
type derived struct {
	*layer
	classes keyevent.Classes
	command string
}

func (d *derived) Do(args ...[]byte) []byte {
	d.Store.Emitted, d.Store.Touched, d.command = nil, nil, ""
	if spec, _, problem := command.Resolve(args, &command.DefaultLimits); problem == "" {
		d.command = spec.Name
	}
	return d.layer.Do(args...)
}

func (d *derived) Listen(classes string) { d.classes, _ = keyevent.ParseClasses(classes) }

func (d *derived) Heard() (all []string) {
	d.Store.Emitted, d.Store.Touched = append(d.Store.Touched, d.Store.Emitted...), nil
	for i := range d.Store.Emitted {
		d.Store.Emitted[i].Command = d.command
	}
	d.classes.Notify(0, d.Store.Emitted, d.Now(), 0, command.NamingOf, func(channel, message []byte) {
		if heard := string(channel) + " " + string(message); !strings.Contains(heard, "expired") {
			all = append(all, heard)
		}
	})
	d.Store.Emitted = nil
	return all
}

func TestNotifications(t *testing.T) {
	ours, oracle := &derived{layer: newLayer(t, false)}, DialListener(t, startOracle(t))
	toOurs, toOracle := withoutChanges(ours, oracle, slices.Concat(changes, notificationChanges))
	RunNotifications(t, sending{ours, toOurs}, sending{oracle, toOracle}, testkit.Seed(t), 1)
}

// TestNotificationsOfNewerCommands covers commands that Debian's Redis lacks. With -record it holds the
// current Redis to the same table.
func TestNotificationsOfNewerCommands(t *testing.T) {
	sides := map[string]Listener{"ours": &derived{layer: newLayer(t, false)}}
	if *recording {
		sides["Redis"] = DialListener(t, startOracle(t))
	}
	for name, side := range sides {
		side.Listen("EAn")
		for _, step := range [][2]string{
			{"msetex 2 a 1 b 2 ex 100", "new a, expire a, set a, new b, expire b, set b"},
			{"msetex 2 a 1 c 2 nx", ""},
			{"msetex 1 a 2 keepttl", "set a"},
			{"set a 3 ifeq 1", ""},
			{"set a 3 ifeq 2 ex 100", "set a, expire a"},
			{"delex a ifne 3", ""},
			{"delex a ifeq 3", "del a"},
			{"delex b", "del b"},
			{"hsetex h pxat 9999999999999 fields 1 f v", "new h, hset h, hexpire h"},
			{"hsetex h pxat 9999999999999 fields 1 f v", "hset h, hexpire h"},
			{"hsetex h keepttl fields 1 f v", "hset h"},
			{"hpexpireat h 9999999999999 fields 1 f", "hexpire h"},
			{"hpexpireat h 9999999999999 nx fields 1 f", ""},
			{"hsetex h pxat 1 fields 1 g v", "hset h, hdel h"},
		} {
			side.Do(commandtest.Words(step[0])...)
			if got := strings.ReplaceAll(strings.Join(side.Heard(), ", "), "__keyevent@0__:", ""); got != step[1] {
				t.Errorf("%s: %s notifies %q, want %q", step[0], name, got, step[1])
			}
		}
	}
}
