package profile_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/auth/password"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/peer/profile"
)

// upgraded returns a cluster with a user, a password and a setting of release 1.0.0, which have no times.
func upgraded(t *testing.T, id string, open bool, rules, events string) *cluster {
	c := newCluster(t, id, open)
	c.setUser("shop", rules)
	c.ns.Stamps, c.ns.NotifyEvents, c.ns.Password = nil, events, password.Hash(id)
	return c
}

// lack returns what a cluster lacks of another one, which a link with --settings reads.
func (c *cluster) lack(from *cluster) *profile.Lack {
	return profile.Compare("default", from.profile(), c.profile(), &profile.Profile{Carried: true})
}

func (c *cluster) isAdvised(from *cluster, want ...string) {
	c.Helper()
	l := c.lack(from)
	if l == nil {
		c.Fatalf("%s lacks nothing", c.id)
	}
	if !strings.HasSuffix(l.Action, "to send them, "+strings.Join(want, ", ")) {
		c.Errorf("the action is %q, want only %q", l.Action, want)
	}
}

func TestUndatedSettingsArrive(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		for _, open := range []bool{false, true} {
			old, fresh := upgraded(t, "old", true, "on", "Ex"), newCluster(t, "fresh", open)
			old.take(fresh.profile())
			fresh.take(old.profile())
			old.hasUsers("shop")
			if l := fresh.lack(old); l != nil || old.ns.Password == "" || old.ns.NotifyEvents == "" {
				t.Errorf("open %v: %v; the source has %v", open, l, old.profile().WithoutSecrets().Settings)
			}
		}
	})
}

func TestUndatedSettingsUndoNothing(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		old, survivor := upgraded(t, "old", true, "on", "Ex"), newCluster(t, "survivor", true)
		survivor.take(old.profile())
		survivor.setUser("shop", "")
		survivor.take(old.profile())
		survivor.hasUsers()
		for _, d := range survivor.lack(old).Differences {
			if d.Command != "" {
				t.Errorf("%v has the command %s, which would undo a revocation", d, d.Command)
			}
		}

		primary := newCluster(t, "primary", true)
		primary.take(upgraded(t, "standby", false, "on", "Ex").profile())
		if !primary.profile().Plain() {
			t.Errorf("the primary took %v from a standby", primary.profile().WithoutSecrets().Settings)
		}
	})
}

func TestUndatedSettingsOfTwoOpenClusters(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		a, b := upgraded(t, "a", true, "on +get", "Ex"), upgraded(t, "b", true, "on +set", "Kg")
		if due := profile.Due(b.profile(), a.profile()); len(due) > 0 {
			t.Errorf("b takes %d settings, want none", len(due))
		}
		b.isAdvised(a, "run `placedriver ctl namespace set default --notify-keyspace-events=Ex` in b",
			"run `placedriver ctl namespace set default --password-file FILE` in a", "run `ACL SETUSER shop` in a")
		a.ns.Password, b.ns.Password, b.ns.NotifyEvents = "clear", "", "Ex"
		b.isAdvised(a, "run `placedriver ctl upgrade formats` in a", "run `ACL SETUSER shop` in a")
	})
}

//zankv:test system
func TestUndatedUserMayHaveBeenDeleted(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		old, busy := upgraded(t, "old", true, "on", ""), newCluster(t, "busy", true)
		for i := range 1025 {
			busy.setUser(fmt.Sprint("temporary", i), "on")
			busy.setUser(fmt.Sprint("temporary", i), "")
		}
		busy.take(old.profile())
		busy.hasUsers()
		busy.isAdvised(old, "run `ACL SETUSER shop` in old")
		old.change(func(ns *meta.Namespace) error {
			ns.StampUser("shop", time.Now().UnixMilli())
			return nil
		})
		busy.take(old.profile())
		busy.hasUsers("shop")
	})
}
