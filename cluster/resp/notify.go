package resp

import (
	"context"
	"time"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/command/keyevent"
)

// notifyEvents is the one parameter of CONFIG that belongs to a namespace, not to this node: clients
// expect notifications of all keys, and whichever node the next client connects to.
const notifyEvents = "notify-keyspace-events"

// notifyPatience is how long CONFIG SET waits for the cluster's metadata.
const notifyPatience = 5 * time.Second

// setNotify sets notifyEvents for the client's namespace.
func (s *session) setNotify(text string) (problem string) {
	if problem := s.mayUseChannels(); problem != "" {
		return problem
	}
	if classes, _ := keyevent.ParseClasses(text); classes == s.home.Notify {
		return ""
	}
	if s.srv.opt.SetNotify == nil {
		return settingFailed(notifyEvents, "can't set immutable config")
	}
	ctx, cancel := context.WithTimeout(context.Background(), notifyPatience)
	defer cancel()
	if err := s.srv.opt.SetNotify(ctx, s.home.Name, text); err != nil {
		return settingFailed(notifyEvents, "the cluster's metadata can't be changed: "+err.Error())
	}
	s.lookUp()
	return ""
}

// Notify tells the cluster's clients what an applied event has changed: the subscribers of keyspace
// notifications, and the clients that track all keys. The event is borrowed. writers is as in KeysChanged. told is a time in ms since 1970:
// subscribers have already been notified of keys that had expired by then.
func (s *Server) Notify(namespace string, ev *event.Event, writers []command.Writer, told int64) {
	if s.channels.ChangesWanted() {
		s.broadcast(namespace, ev, writers)
	}
	if home, database, classes := s.notifies(namespace); classes.Sends() {
		classes.Notify(database, ev.Mutations, ev.Wall, told, command.NamingOf, func(channel, message []byte) {
			s.channels.Publish(messageFor(home, false, channel, message))
		})
	}
}

// Listened reports whether anybody wants to hear of expired keys.
func (s *Server) Listened(namespace string) bool {
	_, _, classes := s.notifies(namespace)
	return classes.Sends() && classes&keyevent.Expired != 0 || s.channels.ChangesWanted()
}

// notifies returns how clients are notified of a namespace's changes: through the channels of the namespace
// home, which has it as a database.
func (s *Server) notifies(namespace string) (home string, database int, classes keyevent.Classes) {
	ns, ok := s.backend.Namespace(namespace)
	if !ok {
		return namespace, 0, 0
	}
	if of, ok := s.backend.Namespace(ns.home()); ok {
		classes = of.Notify
	}
	return ns.home(), ns.Database, classes
}
