package command

import "github.com/zankv/zankv/cdc/event"

// MovesExpiries reports whether a mutation changes nothing but expiries, and accept agrees to each change. accept gets
// the old and the new time in ms since 1970, or 0 for none.
func MovesExpiries(m *event.Mutation, accept func(from, to int64) bool) bool {
	if m.Op.ChangesExpiry() {
		return accept(m.Before.ExpireAt, m.ExpireAt)
	}
	// A field's value and its expiry are one register, so only the command tells that the value is the old one.
	switch m.Command {
	case "hexpire", "hpexpire", "hexpireat", "hpexpireat", "hpersist", "hgetex":
	default:
		return false
	}
	for i := range m.Elements {
		if e := &m.Elements[i]; !accept(int64(e.Was), int64(e.Score)) {
			return false
		}
	}
	return m.Op == event.OpHSet // a time in the past removes the fields
}
