package command

import "github.com/zankv/zankv/cluster/command/keyevent"

// Effect says how a command's changes depend on the data that was there. A mutation doesn't show
// that: HSET and HINCRBY log the same. zankv-repair undo needs it to tell which later writes were
// built on damaged data.
//
// The zero Effect is the cautious one: the command has read all of its keys, in full.
type Effect uint16

const (
	// ReplacesKey: the command writes or removes a key whatever it held, unless it has an option such
	// as NX.
	ReplacesKey Effect = 1 << iota
	// OverwritesElements: it writes or removes elements whatever they held.
	OverwritesElements
	// UpdatesElements: it reads only the elements that it writes. The next two imply that.
	UpdatesElements
	// AddsToElement: it adds a number to an element, and always logs that element.
	AddsToElement
	// SetsFieldExpiry: it changes a field's expiry, and writes its value again.
	SetsFieldExpiry
	// LogsAllElements: it logs each element that it names, also one that it doesn't change.
	LogsAllElements
	// CopiesKey: it writes a whole key that the client has read somewhere, perhaps with its damage.
	CopiesKey
	// ReplacesDocument: it replaces a JSON document, and keeps its expiry.
	ReplacesDocument
	// HasKeepTTL: it has the option KEEPTTL.
	HasKeepTTL
	// Flushes: it removes keys without naming them.
	Flushes

	// A command with several keys has read keys that the log doesn't name, unless it has one of these.

	// SeparateKeys: it treats each key by itself.
	SeparateKeys
	// WritesKeysRead: it writes each key that it reads. MovesData implies that.
	WritesKeysRead
	// MovesData: it writes the data that it removes into another key.
	MovesData
)

func (s *Spec) withEffect(e Effect) *Spec {
	s.Effect = e
	return s
}

// logged has the commands and subcommands by the name that their mutations have.
var logged = func() map[string]*Spec {
	all := map[string]*Spec{}
	for _, s := range All() {
		all[s.Name] = s
		for _, sub := range s.Subcommands {
			all[sub.Name] = sub
		}
	}
	return all
}()

// EffectOf returns the Effect of the command that a mutation names. It is zero for an unknown name.
func EffectOf(name string) Effect {
	if s := logged[name]; s != nil {
		return s.Effect
	}
	return 0
}

// NamingOf is EffectOf for Spec.Notifies.
func NamingOf(name string) keyevent.Naming {
	if s := logged[name]; s != nil {
		return s.Notifies
	}
	return keyevent.Naming{}
}
