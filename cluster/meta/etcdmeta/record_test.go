package etcdmeta

import (
	"fmt"
	"maps"
	"reflect"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/meta/metatest"
)

func setUser(name, rules string) func(*meta.Namespace) error {
	return func(ns *meta.Namespace) error {
		users := map[string]meta.User{}
		maps.Copy(users, ns.Users)
		if delete(users, name); rules != "" {
			users[name] = meta.User{ID: 1, Rules: rules, Passwords: []string{strings.Repeat("0", 64)}}
		}
		return ns.SetUsers(users)
	}
}

// TestUsersCostLinearSpace begins with users in the namespace's record, as earlier releases store them.
func TestUsersCostLinearSpace(t *testing.T) {
	e := newEtcdOn(t)
	s := open(t, e.s.Endpoint(), cluster)
	create(t, s, "default", 1)
	var last meta.Namespace
	update := func(change func(*meta.Namespace) error) {
		t.Helper()
		var err error
		if last, err = s.Update(t.Context(), "default", change); err != nil {
			t.Fatal(err)
		}
	}
	inRecord := func() bool {
		r, err := s.readRecord(t.Context(), "default")
		return err != nil || strings.Contains(string(r.value), "early")
	}
	if update(setUser("early", "on")); !inRecord() {
		t.Fatal("the user isn't where an earlier release looks")
	}
	update(func(ns *meta.Namespace) error { ns.EventFormat = meta.UserLogFormat; return nil })
	if inRecord() || len(last.Users) != 1 {
		t.Fatalf("after the switch the record still has the user, or the namespace has %v", last.Users)
	}

	const users = 300
	from := s.revision(t)
	for i := range 2 * users {
		update(setUser(fmt.Sprint("u", i%users), fmt.Sprint("on ~", i)))
	}
	update(setUser("u7", ""))
	written, until := 0, s.revision(t)
	for r := range s.client.Watch(t.Context(), root, clientv3.WithPrefix(), clientv3.WithRev(from+1)) {
		for _, event := range r.Events {
			written += len(event.Kv.Value)
		}
		if r.Events[len(r.Events)-1].Kv.ModRevision == until {
			break
		}
	}
	if each := written / (2 * users); each > 1000 {
		t.Errorf("a change of one user writes %d bytes", each)
	}

	for name, store := range map[string]*Store{"running": s, "new": open(t, e.s.Endpoint(), cluster)} {
		v := metatest.Until(t, store, "the last change", func(v *meta.View) bool {
			return has("default")(v) && v.Namespaces["default"].Version == last.Version
		})
		if got := v.Namespaces["default"].Namespace; !reflect.DeepEqual(got, last) || len(got.Users) != users {
			t.Errorf("a %s store shows %d users, not those that were stored", name, len(got.Users))
		}
	}
}

func TestAdoptChangefeed(t *testing.T) {
	s := open(t, newEtcdOn(t).s.Endpoint(), cluster)
	if _, err := s.client.Put(t.Context(), s.keys.spec("old"), encode(metatest.Changefeed("old"))); err != nil {
		t.Fatal(err)
	}
	if err := s.Changefeeds().Create(t.Context(), metatest.Changefeed("new")); err != nil {
		t.Fatal(err)
	}
	for id, adopted := range map[string]bool{"old": true, "new": false, "none": false} {
		err := s.Changefeeds().Adopt(t.Context(), id)
		if d, _ := s.feeds.readDefinition(t.Context(), id); err != nil || (d.changed == meta.FirstFeedChange) != adopted {
			t.Errorf("%s has the time %d: %v", id, d.changed, err)
		}
	}
}

func TestPutBack(t *testing.T) {
	metatest.RunPutBack(t, open(t, newEtcdOn(t).s.Endpoint(), cluster).Changefeeds())
}
