package acl

import (
	"bytes"
	"fmt"

	"github.com/zankv/zankv/cluster/command"
)

// Reason says why a user was refused.
type Reason uint8

// The reasons. If several selectors refuse a command, the highest reason is reported, as in Redis.
const (
	Allowed Reason = iota
	NoCommand
	NoKey
	NoLogin
	NoChannel
)

// String returns the reason's name in ACL LOG.
func (r Reason) String() string {
	return [...]string{"allowed", "command", "key", "auth", "channel"}[r]
}

// Denial is the result of a check. The zero Denial means that the command is allowed.
type Denial struct {
	Reason Reason
	// At is the index of the refused key or channel among the arguments. For keys that the command doesn't
	// name, it is that of their prefix, table or pattern, or 0 for all keys.
	At int
}

// Object returns the name of the command, key or channel that was refused.
func (d Denial) Object(spec *command.Spec, args [][]byte) string {
	if d.Reason == NoCommand {
		return spec.Name
	}
	if d.At == 0 {
		return "*"
	}
	return string(args[d.At])
}

// Reply returns the error for the client, which has to be put behind a code such as "NOPERM ". As in Redis,
// it doesn't name a key or channel.
func (r Reason) Reply(user, object string) string {
	if r == NoCommand {
		return r.Explain(user, object)
	}
	return "No permissions to access a " + r.String()
}

// Explain returns the answer of ACL DRYRUN.
func (r Reason) Explain(user, object string) string {
	if r == NoCommand {
		return fmt.Sprintf("User %s has no permissions to run the '%s' command", user, object)
	}
	return fmt.Sprintf("User %s has no permissions to access the '%s' %s", user, object, r)
}

// Check checks a command line with its keys and channels, and the keys that it reaches without naming them
// (unnamed.go). Its number of arguments must fit the spec, and its keys must not begin with their namespace. It
// doesn't matter whether the user is on.
func (u *User) Check(spec *command.Spec, args [][]byte) Denial {
	if u == nil {
		return Denial{}
	}
	var worst Denial
	for i := range u.selectors {
		d := u.selectors[i].check(spec, args)
		if d.Reason == Allowed {
			return d
		}
		if d.Reason > worst.Reason || d.Reason == worst.Reason && d.At > worst.At {
			worst = d
		}
	}
	return worst
}

// MayAccess reports whether one selector gives the rights to a key.
func (u *User) MayAccess(key []byte, need Rights) bool {
	return u.anySelector(nil, nil, func(s *selector) bool {
		for i := range s.keys {
			if p := &s.keys[i]; p.rights&need == need && p.matches(key) {
				return true
			}
		}
		return s.allKeys
	})
}

// MayAccessAll is MayAccess for all keys that begin with a prefix; an empty prefix means every key. Only
// patterns that consist of a literal text and one star can give that right.
// Unless spec is nil, the same selector must also allow the command line.
func (u *User) MayAccessAll(spec *command.Spec, args [][]byte, prefix []byte, need Rights) bool {
	return u.anySelector(spec, args, func(s *selector) bool { return s.allowsPrefix(prefix, need) })
}

// MayUseChannel reports whether a selector allows a channel, or a pattern of PSUBSCRIBE.
func (u *User) MayUseChannel(name []byte, isPattern bool) bool {
	return u.anySelector(nil, nil, func(s *selector) bool { return s.allowsChannel(name, isPattern) })
}

func (u *User) anySelector(spec *command.Spec, args [][]byte, allows func(*selector) bool) bool {
	if u == nil {
		return true
	}
	for i := range u.selectors {
		if s := &u.selectors[i]; allows(s) && (spec == nil || s.check(spec, args).Reason == Allowed) {
			return true
		}
	}
	return false
}

func (s *selector) check(spec *command.Spec, args [][]byte) Denial {
	switch {
	case !s.allowsCommand(spec, args):
		return Denial{Reason: NoCommand}
	case spec.Flags&command.PubSub != 0:
		if at := s.refusedChannel(spec, args); at != 0 {
			return Denial{NoChannel, at}
		}
	case !s.allKeys:
		if at := s.refusedKey(spec, args); at != 0 {
			return Denial{NoKey, at}
		}
		if rule := unnamedRules[spec.Number()]; rule != nil {
			return rule(s, args)
		}
	}
	return Denial{}
}

func (s *selector) allowsCommand(spec *command.Spec, args [][]byte) bool {
	n := spec.Number()
	if n < len(s.allowed) && s.allowed[n] || spec.Flags&command.NoAuth != 0 {
		return true
	}
	for _, arg := range s.firstArgs[n] {
		if len(args) > 1 && bytes.EqualFold(arg, args[1]) {
			return true
		}
	}
	return false
}

// refusedKey returns the index of the first key to which the selector lacks a right, or 0.
func (s *selector) refusedKey(spec *command.Spec, args [][]byte) int {
	if spec.MoreKeys != nil {
		for _, at := range spec.KeyPositions(nil, args) {
			if !s.allowsKey(spec, args, at) {
				return at
			}
		}
		return 0
	}
	for at, last, step := spec.Keys(args); step > 0 && at <= last; at += step {
		if !s.allowsKey(spec, args, at) {
			return at
		}
	}
	for at, last, step := spec.CountedKeys(args); step > 0 && at <= last; at += step {
		if !s.allowsKey(spec, args, at) {
			return at
		}
	}
	return 0
}

// allowsKey reports whether one pattern gives all rights that the command needs to the key at an index. It
// finds out which these are only if a matching pattern lacks one.
func (s *selector) allowsKey(spec *command.Spec, args [][]byte, at int) bool {
	if command.IsFeedKey(args[at]) && !s.allowsPrefix(nil, Read) { // its entries show all keys
		return false
	}
	for i := range s.keys {
		p := &s.keys[i]
		if !p.matches(args[at]) {
			continue
		}
		if p.rights == Read|Write {
			return true
		}
		if read, write := spec.KeyNeeds(at, args); (!read || p.rights == Read) && (!write || p.rights == Write) {
			return true
		}
	}
	return false
}

// refusedChannel returns the index of the first channel that the selector doesn't allow, or 0.
func (s *selector) refusedChannel(spec *command.Spec, args [][]byte) int {
	last := 0
	switch spec.Name {
	case "publish", "spublish":
		last = 1
	case "subscribe", "ssubscribe", "psubscribe":
		last = len(args) - 1
	}
	for at := 1; at <= last; at++ {
		if !s.allowsChannel(args[at], spec.Name == "psubscribe") {
			return at
		}
	}
	return 0
}

// allowsChannel follows Redis: a pattern of PSUBSCRIBE must equal one of the selector's.
func (s *selector) allowsChannel(name []byte, isPattern bool) bool {
	for i := range s.channels {
		if p := &s.channels[i]; isPattern && bytes.Equal(p.text, name) || !isPattern && p.matches(name) {
			return true
		}
	}
	return s.allChannels
}
