package meta

import (
	"fmt"
	"maps"
	"reflect"
	"testing"
	"testing/synctest"
	"time"
)

func changedBy(t *testing.T, ns Namespace, changes ...func(*Namespace)) Namespace {
	t.Helper()
	for _, change := range changes {
		time.Sleep(time.Second)
		var err error
		if ns, err = Changed(ns, func(ns *Namespace) error { change(ns); return nil }); err != nil {
			t.Fatal(err)
		}
	}
	return ns
}

func user(name, rules string) func(*Namespace) {
	return func(ns *Namespace) {
		if ns.Users = with(ns.Users, name, User{Rules: rules}); rules == "" {
			delete(ns.Users, name)
		}
	}
}

func mergeBase(t *testing.T) Namespace {
	ns := DefaultNamespace()
	ns.Name, ns.Partitions, ns.Replicas, ns.MagicCode = "default", 1, 3, 1
	return changedBy(t, ns, user("fired", "on"), func(ns *Namespace) { ns.Password = "first" })
}

// Each side of a restore makes any number of changes. All of them hold, and of two to one setting the later.
func TestChangesOnBothSidesOfARestore(t *testing.T) {
	lost := []func(*Namespace){
		user("fired", ""), user("hired", "on"), func(ns *Namespace) { ns.Replicas, ns.RetainSeconds = 5, 1 },
	}
	later := []func(*Namespace){
		func(ns *Namespace) { ns.RetainSeconds = 7200 }, func(ns *Namespace) { ns.Password = "second" }, user("new", "on"),
	}
	for i := range len(lost) + 1 {
		for j := range len(later) + 1 {
			synctest.Test(t, func(t *testing.T) {
				backup := mergeBase(t)
				known := changedBy(t, backup, lost[:i]...)
				stored, want := changedBy(t, backup, later[:j]...), changedBy(t, known, later[:j]...)
				got, newer := NewestSettings(&stored, &known)
				if newer != (i > 0) || newer && got.Version <= stored.Version || got.Version < known.Version {
					t.Errorf("%d and %d changes: newer %t, version %d", i, j, newer, got.Version)
				}
				if !maps.Equal(got.Shared(), want.Shared()) || got.Replicas != want.Replicas ||
					got.RetainSeconds != want.RetainSeconds {
					t.Errorf("%d and %d changes: got %+v, want %+v", i, j, got, want)
				}
				for _, other := range []*Namespace{&known, &stored, &got} {
					if _, again := NewestSettings(&got, other); again {
						t.Errorf("%d and %d changes: the correction doesn't end", i, j)
					}
				}
				if repeated, _ := NewestSettings(&stored, &got); !reflect.DeepEqual(repeated, got) {
					t.Errorf("%d and %d changes: the next view of the same store gives %+v", i, j, repeated)
				}
			})
		}
	}
}

func TestEarlierReleasesChangeWithoutTimes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		before := mergeBase(t)
		after := before
		after.Version, after.Users, after.Replicas = before.Version+1, nil, 1
		if _, newer := NewestSettings(&after, &before); newer {
			t.Error("their change is undone")
		}
		if got, _ := NewestSettings(&before, &after); !reflect.DeepEqual(got, after) {
			t.Errorf("after a restore: %+v, want %+v", got, after)
		}
	})
}

//zankv:test system
func TestForgottenDeletionHolds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		backup := mergeBase(t)
		known := changedBy(t, backup, user("fired", ""))
		for i := range keptDeletions {
			known = changedBy(t, known, user(fmt.Sprint(i), "on"), user(fmt.Sprint(i), ""))
		}
		if _, newer := NewestSettings(&known, &backup); newer || known.Stamps[SharedUser+"fired"] != 0 {
			t.Error("a node that was away brings the user back, or the deletion isn't forgotten")
		}
		stored := changedBy(t, backup, user("new", "on"))
		stored.Version = known.Version + 1
		if got, _ := NewestSettings(&stored, &known); len(got.Users) != 1 || got.Users["new"].Rules == "" {
			t.Errorf("the users are %v", got.Users)
		}
	})
}

func TestPurgeOfARestoredDeletion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		remove := func(ns *Namespace) { _ = ns.Delete(time.Now(), 0) }
		backup := changedBy(t, mergeBase(t), remove)
		known := changedBy(t, backup, func(ns *Namespace) { _ = ns.Undelete() })
		for predates, change := range map[bool]func(*Namespace){true: user("new", "on"), false: remove} {
			stored := changedBy(t, backup, change)
			if order, err := NewPurge(&stored, nil, time.Now()); err != nil || order.Predates(&known) != predates {
				t.Errorf("want an order that predates the undeletion: %t; %v", predates, err)
			}
		}
	})
}

func TestEndlessRetention(t *testing.T) {
	if got := RetainFor(9_999_999_999); got < 50*365*24*time.Hour {
		t.Errorf("317 years become %v", got)
	}
}
