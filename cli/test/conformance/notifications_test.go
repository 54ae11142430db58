package conformance

import (
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/keyevent"
)

// derived is the command layer with the notifications that its mutations lead to.
type derived struct {
	*layer
	classes keyevent.Classes
	command string
}

func (d *derived) Do(args ...[]byte) []byte {
	d.Store.Emitted, d.command = nil, ""
	if spec, _, problem := command.Resolve(args, &command.DefaultLimits); problem == "" {
		d.command = spec.Name
	}
	return d.layer.Do(args...)
}

func (d *derived) Listen(classes string) { d.classes, _ = keyevent.ParseClasses(classes) }

func (d *derived) Heard() (all []string) {
	for i := range d.Store.Emitted {
		d.Store.Emitted[i].Command = d.command
	}
	d.classes.Notify(0, d.Store.Emitted, d.Now(), 0, func(channel, message []byte) {
		if heard := string(channel) + " " + string(message); !strings.Contains(heard, "expired") {
			all = append(all, heard)
		}
	})
	d.Store.Emitted = nil
	return all
}

func TestNotifications(t *testing.T) {
	RunNotifications(t, &derived{layer: newLayer(t, false)}, DialListener(t, StartRedis(t)), testkit.Seed(t), 1)
}
