package admin

import (
	"encoding/json"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/meta/memmeta"
	"github.com/zankv/zankv/cluster/meta/metatest"
)

func TestExpirationPolicy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, policy := memmeta.New(), meta.FindOption("expiration_policy")
		expect := func(err error, want string) {
			t.Helper()
			if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
				t.Fatalf("got %v, want %q", err, want)
			}
		}
		create := func(name, text string) error {
			ns := namespace(1, 1)
			ns.Name = name
			expect(policy.Set(&ns, text), "")
			_, err := CreateNamespace(t.Context(), s, CreateOptions{Namespace: ns})
			return err
		}
		set := func(name, option, text string) error {
			_, err := Update(t.Context(), s, name, func(ns *meta.Namespace) error { return meta.FindOption(option).Set(ns, text) })
			return err
		}
		node := metatest.Node(1)
		node.EventFormat = event.Format
		gone, err := s.RegisterNode(t.Context(), node)
		expect(err, "")
		node = metatest.Node(2)
		node.EventFormat = event.ExpiredFormat
		_, err = s.RegisterNode(t.Context(), node)
		expect(err, "")

		expect(create("old", ""), "")
		expect(create("logs", "local_deletion"), "upgrade formats")
		expect(gone.Close(t.Context()), "")
		expect(create("logs", "local_deletion"), "upgrade formats")
		_, err = s.Update(t.Context(), "old", func(ns *meta.Namespace) error { ns.EventFormat = event.ExpiredFormat; return nil })
		expect(err, "")
		expect(create("logs", "local_deletion"), "")
		expect(create("named", "consistency_deletion"), "")
		expect(create("other", "never"), "want consistency_deletion, wait_compact or local_deletion")

		expect(set("old", "expiration_policy", "wait_compact"), "")
		expect(set("logs", "expiration_policy", "local_deletion"), "")
		expect(set("old", "expiration_policy", "local_deletion"), "can't change")
		expect(set("logs", "expiration_policy", "wait_compact"), "can't change")
		expect(set("logs", "notify_keyspace_events", "KEA"), `local_deletion has no notifications of expired keys`)
		expect(set("logs", "notify_keyspace_events", "KEg$"), "")
		synctest.Wait()
		for name, want := range map[string]string{"old": "wait_compact", "named": "consistency_deletion", "logs": "local_deletion"} {
			if got := policy.Text(&s.View().Namespaces[name].Namespace); got != want {
				t.Errorf("%s shows %s, want %s", name, got, want)
			}
		}

		var early meta.Namespace
		expect(json.Unmarshal([]byte(`{"ExpirationPolicy":"local_deletion"}`), &early), "")
		if early.LocalDeletion() {
			t.Error("a key that never had an effect changes the policy")
		}
	})
}
