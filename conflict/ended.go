package conflict

import (
	"time"

	"github.com/zankv/zankv/cdc/event"
)

// This file decides changes that meet an expired key, which each cluster removes at its own time.

// ended reports whether the stored key has expired, and was already gone where the mutation was made. A cluster that
// makes a key from nothing stores the time up to which it knew all changes of the others, as an expiry version without
// a cluster. If everything stored here is older than that, the origin had the same content, and has removed it: because
// it expired, or by a DEL that only a full sync has told of. That sync has left the row to its expiry.
func ended(st *Stored, m *event.Mutation) bool {
	bound := m.ExpiryVersion
	if !st.Exists || bound.Cluster != 0 || bound.Time == 0 || st.ExpireAt == 0 {
		return false
	}
	return st.ExpireAt <= max(bound.Time, m.Version.Time)/int64(time.Millisecond) &&
		max(st.Version.Time, st.Floor.Time, st.ExpiryVersion.Time) <= bound.Time
}

// endedInRelay is ended for a relay that makes a key from nothing, although the stored row came from that relay. It has
// removed the row by its expiry, which is the only removal that it doesn't send.
func (r *decider) endedInRelay() bool {
	st, m, env := &r.st, r.m, r.env
	if !st.Exists || m.Origin == nil || m.Before.Exists || m.RemovesKey() || st.ExpiryVersion == m.ExpiryVersion {
		return false
	}
	return st.Expired(env.Time/int64(time.Millisecond)) &&
		!env.has(st.Version) && !env.has(st.ExpiryVersion) && !env.has(m.Version)
}

// end removes the stored key as expired.
func (r *decider) end() {
	st := &r.st
	r.expireAt, r.expiryVersion = 0, st.ExpiryVersion
	out := r.emit(event.OpExpire, st.Type, st.Floor)
	out.Version, out.Origin = st.Version, nil
	*st = Stored{Elements: st.Elements, Diverged: st.Diverged}
	r.gone = true
}

// EndedTooEarly reports whether a relayed mutation builds on a key that this cluster has removed by an earlier expiry.
// The mutation doesn't bring the rest of that key. expiredUntil is the time (ms) up to which keys were removed here.
func EndedTooEarly(env *Env, st *Stored, m *event.Mutation, expiredUntil int64) bool {
	if st.Exists || !st.Version.IsZero() || m.Origin == nil || m.RemovesKey() || whole(m) || m.Op.WritesString() {
		return false
	}
	at := m.Before.ExpireAt
	return m.Before.Exists && at != 0 && at <= expiredUntil && !env.has(env.later(m.Version, authored(m.ExpiryVersion)))
}
