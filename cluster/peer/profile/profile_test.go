package profile_test

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/peer/profile"
)

// cluster is a namespace as one cluster stores it.
type cluster struct {
	*testing.T
	id   string
	open bool
	ns   meta.Namespace
}

func newCluster(t *testing.T, id string, open bool) *cluster {
	c := &cluster{T: t, id: id, open: open, ns: meta.DefaultNamespace()}
	c.ns.Name, c.ns.Partitions, c.ns.Replicas, c.ns.MagicCode, c.ns.MinGID = "default", 1, 1, 1, 10000
	return c
}

func (c *cluster) change(change func(*meta.Namespace) error) {
	c.Helper()
	var err error
	if c.ns, err = meta.Changed(c.ns, change); err != nil {
		c.Fatal(err)
	}
}

// setUser gives a user some rules, or deletes it. Time passes first.
func (c *cluster) setUser(name, rules string) {
	time.Sleep(time.Second)
	c.change(func(ns *meta.Namespace) error {
		users := map[string]meta.User{}
		maps.Copy(users, ns.Users)
		if delete(users, name); rules != "" {
			users[name] = meta.User{ID: 1, Rules: rules, Passwords: []string{strings.Repeat("ab", 32)}}
		}
		return ns.SetUsers(users)
	})
}

func (c *cluster) profile() *profile.Profile {
	p := profile.Of(c.id, &c.ns, nil)
	p.Open = c.open
	return p
}

func (c *cluster) take(p *profile.Profile) {
	c.Helper()
	c.change(func(ns *meta.Namespace) error {
		versions, err := profile.Versions(ns, c.open, p)
		if err != nil {
			return err
		}
		return ns.TakeShared(versions)
	})
}

func (c *cluster) hasUsers(want ...string) {
	c.Helper()
	if got := slices.Sorted(maps.Keys(c.ns.Users)); !slices.Equal(got, want) {
		c.Errorf("%s has the users %v, want %v", c.id, got, want)
	}
}

// Open clusters end with the last change of each user, however late and often old profiles arrive.
func TestMergesInAnyOrder(t *testing.T) {
	rng := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	testkit.Bubble(t, func(t *testing.T) {
		all := []*cluster{newCluster(t, "a", true), newCluster(t, "b", true), newCluster(t, "c", true)}
		last, sent := map[string]string{}, []*profile.Profile{all[0].profile()}
		for range 500 {
			c, name := all[rng.IntN(3)], fmt.Sprint("user", rng.IntN(4))
			if rules := []string{"", "on +get", "on +set"}[rng.IntN(3)]; c.ns.Users[name].Rules != rules {
				c.setUser(name, rules)
				last[name], sent = rules, append(sent, c.profile())
			}
			all[rng.IntN(3)].take(sent[rng.IntN(len(sent))])
		}
		for _, c := range all {
			for _, i := range rng.Perm(len(sent)) {
				c.take(sent[i])
			}
			for name, rules := range last {
				if got := c.ns.Users[name].Rules; got != rules {
					t.Errorf("%s has %s with %q, want %q", c.id, name, got, rules)
				}
			}
		}
	})
}

//zankv:test system
func TestRevocationOutlastsManyOthers(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		old, survivor := newCluster(t, "old", true), newCluster(t, "survivor", true)
		old.setUser("left", "on")
		survivor.take(old.profile())
		survivor.setUser("left", "")
		for i := range 1100 {
			survivor.setUser(fmt.Sprint("temporary", i), "on")
			survivor.setUser(fmt.Sprint("temporary", i), "")
		}
		if n := len(survivor.ns.Stamps); n != 1024 {
			t.Errorf("it keeps %d deletions, want 1024", n)
		}
		survivor.take(old.profile())
		survivor.hasUsers()
		old.take(survivor.profile())
		old.hasUsers()
	})
}

func TestPrimaryTakesOnlyDeletionsFromStandby(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		primary, standby := newCluster(t, "primary", true), newCluster(t, "standby", false)
		primary.setUser("left", "on")
		primary.setUser("shop", "on +get")
		standby.take(primary.profile())
		standby.setUser("left", "")
		standby.setUser("shop", "off")
		standby.setUser("new", "on")
		primary.take(standby.profile())
		primary.hasUsers("shop")
		const want = "user new (only in standby), user shop (other rules or passwords)"
		if got := profile.List(profile.Differences(primary.profile(), standby.profile())); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
		if l := profile.Compare("default", standby.profile(), primary.profile(), nil); l != nil {
			t.Errorf("the primary lacks something: %v", l)
		}
	})
}

func TestProfilesHoldNoSecrets(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := newCluster(t, "a", true)
		c.setUser("shop", "on")
		c.ns.Password = "hidden"
		p := profile.Of("a", &c.ns, []changefeed.Spec{
			{ID: "hook", Namespace: "default", SinkURI: "https://me:hidden@example.com/hidden?key=hidden"},
			{ID: "masked", Namespace: "default", SinkURI: "kafka://broker/topic", MaskKey: []byte("hidden")},
		})
		hash := []byte(c.ns.Users["shop"].Passwords[0])
		if text := p.Encode(); bytes.Contains(text, []byte("hidden")) || bytes.Contains(text, []byte("mask_key")) ||
			!bytes.Contains(text, hash) || len(p.Changefeeds) != 2 {
			t.Errorf("exported: %s", text)
		}
		if text := p.WithoutSecrets().Encode(); bytes.Contains(text, hash) {
			t.Errorf("noted: %s", text)
		}
	})
}
