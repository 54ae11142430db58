package placedriver

import (
	"net/http"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/auth/password"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/meta/admin"
)

// TestPasswordsBecomeHashes upgrades a cluster whose namespace has a password and a further database.
//
//zankv:test system
func TestPasswordsBecomeHashes(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		w, store := newMemWorld(t, 3, 1, 3)
		db := store.View().Namespaces["default"].Namespace
		db.Name, db.Database = "default_db1", 1
		if _, err := admin.CreateNamespace(t.Context(), store, admin.CreateOptions{Namespace: db}); err != nil {
			t.Fatal(err)
		}
		address, _ := w.drive(store.Drivers(), store, nil)
		want := func(when, clear string, hashed bool) {
			t.Helper()
			all := store.View().Namespaces
			stored := all["default"].Password
			if password.IsHash(stored) != hashed || !password.Matches(stored, []byte(clear)) ||
				all["default_db1"].Password != stored {
				t.Fatalf("%s: the namespace has %q, its database %q", when, stored, all["default_db1"].Password)
			}
		}
		w.command("POST", "/cluster/namespace/meta/update?namespace=default&password=first", address)
		w.register(1, event.IndexFormat)
		w.register(2, event.IndexFormat)
		if status := w.call("POST", address, "/cluster/upgrade/formats", new(any)); status != http.StatusConflict {
			t.Fatalf("status %d with a node of an earlier release", status)
		}
		w.register(3, event.IndexFormat)
		time.Sleep(time.Second)
		want("while nodes may go back", "first", false)

		w.command("POST", "/cluster/upgrade/formats", address)
		want("after the switch", "first", true)
		w.command("POST", "/cluster/namespace/meta/update?namespace=default&password=second", address)
		want("after a change", "second", true)

		for _, name := range []string{"default", "default_db1"} {
			_, err := store.Update(t.Context(), name, func(ns *meta.Namespace) error { ns.Password = "third"; return nil })
			if err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(time.Second)
		want("after a change by a command of an earlier release", "third", true)

		_, err := store.Update(t.Context(), "default", func(ns *meta.Namespace) error {
			ns.Password = "fourth"
			ns.SwitchDefault(true, password.Hash("unknown"))
			return nil
		})
		time.Sleep(time.Second)
		if ns := store.View().Namespaces["default"]; err != nil || !ns.DefaultOff() || !password.IsHash(ns.Lock.Former) {
			t.Errorf("with the default user off: %v, %+v", err, ns.Lock)
		}
	})
}
