package resp

import (
	"cmp"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/zankv/zankv/cluster/auth/acl"
	"github.com/zankv/zankv/cluster/command"
)

// A namespace that follows a primary in another cluster looks like a Redis replica while it is closed. That
// holds only on its own port, because the original SDK matches the usual refusal.

const readOnly = command.ErrReadOnly

// Standby is the state of a namespace with Namespace.FollowsPrimary.
type Standby struct {
	// Closed says that the partitions refuse clients' writes. Fenced says that the front end has to, because
	// the partitions may not know yet that another cluster is the primary.
	Closed, Fenced bool
	// Primary is the address of a node in the open cluster, as host:port; "" if none is known.
	Primary string
}

// follows reports whether the client sees a closed namespace as a replica.
func (s *session) follows() bool {
	return s.kind == NamespacePort && s.home != nil && s.home.FollowsPrimary
}

// closedRefusal returns the error for a write to a closed namespace.
func closedRefusal(replica bool, k *call) string {
	if replica {
		return readOnly
	}
	return withCommandAndKey(command.ErrSyncerOnly, k.Args[0], firstKey(k))
}

// refuseFenced answers the writes of a lane whose namespace is fenced, and takes them out of it. Scripts count as
// writes, because a leader that doesn't know of the fence would let them write.
func (ls *lanes) refuseFenced(l *lane) {
	if !l.ns.FollowsPrimary || !ls.srv.opt.Standby(l.ns.home()).Fenced {
		return
	}
	l.calls = slices.DeleteFunc(l.calls, func(k *call) bool {
		if !k.needsOpen() {
			return false
		}
		k.Discard(command.Answered)
		k.Reply.Error(closedRefusal(ls.replica, k))
		return true
	})
	l.settled = len(l.calls) == 0
}

// needsOpen reports whether the call may write, which a closed namespace doesn't allow.
func (k *call) needsOpen() bool {
	flags := k.Spec.Flags
	for i := range k.Queue {
		flags |= k.Queue[i].Spec.Flags
	}
	return flags&command.Write != 0 && k.Spec.Flags&command.ReadOnly == 0
}

// standbyMaster returns the master of a client that sees a replica. Its Host is "?" if none is known.
func standbyMaster(who *session) (master Node, replica bool) {
	if !who.follows() {
		return Node{}, false
	}
	state := who.srv.opt.Standby(who.home.Name)
	host, port, _ := net.SplitHostPort(state.Primary)
	master.Host = cmp.Or(host, unknownHost)
	master.NamespacePort, _ = strconv.Atoi(port)
	return master, state.Closed || state.Fenced
}

const unknownHost = "?"

// dismissWithin is how long a dismissed connection may take to end by itself.
const dismissWithin = time.Second

// Dismiss ends the connections to a namespace's own port, so that their clients ask Sentinel again. Commands
// that have begun are answered first, so that no client repeats a write.
func (s *Server) Dismiss(namespace string) {
	var all []*conn
	for _, c := range s.connections() {
		c.session.mu.Lock()
		bound := c.session.kind == NamespacePort && c.session.mu.home == namespace
		c.session.mu.Unlock()
		if bound && c.dismiss() {
			all = append(all, c)
		}
	}
	s.pause(dismissWithin)
	for _, c := range all { // a blocked read doesn't end by itself
		c.nc.Close()
	}
}

// dismiss makes the connection end after its current commands. It returns false if that was done before. Any
// goroutine may call it.
func (c *conn) dismiss() bool {
	if c.dismissed.Swap(true) {
		return false
	}
	c.nc.SetReadDeadline(longAgo)
	return true
}

// misled reports whether the client belongs in another cluster, which is open. Any goroutine may call it.
func (c *conn) misled() bool {
	if c.session.kind != NamespacePort {
		return false
	}
	c.session.mu.Lock()
	home := c.session.mu.home
	c.session.mu.Unlock()
	ns, ok := c.srv.backend.Namespace(home)
	return ok && ns.FollowsPrimary && c.srv.opt.Standby(home).Primary != ""
}

// dismissMisled ends the connection of a misled client that has tried to write, or has published. A Sentinel that
// is behind, or a load balancer, may have sent it here after Dismiss, and some clients move only on a
// disconnection. Subscribers send nothing, so Server.sweep looks for them.
func (c *conn) dismissMisled() {
	if (c.meter.readOnly || c.session.needsMaster) && c.session.follows() && c.misled() {
		c.dismissed.Store(true)
	}
	c.meter.readOnly, c.session.needsMaster = false, false
}

// Admits reports whether a client of another port may log in to a namespace. user is "" for the namespace's
// own. Wrong passwords are slowed and logged as in AUTH.
func (s *Server) Admits(nc net.Conn, namespace, user string, password []byte) bool {
	who := &session{from: nc.RemoteAddr().String(), socket: nc, loginFailed: func(*Namespace, string) {}}
	who.init(s, NamespacePort, namespace)
	who.identify()
	return who.authenticate(cmp.Or(user, acl.Default), password)
}
