package pairtest

import (
	"fmt"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/admin"
	"github.com/zankv/zankv/cli/test/virtual"
)

// A database inherits local_deletion. Readers that need each removal are refused by name.
func TestLocalDeletion(t *testing.T) {
	t.Parallel()
	s := NewSide(t, "dc-a", 1, func(c *virtual.Cluster) { c.Expiration = "local_deletion" })
	db := selected(t, s, 1)
	for _, args := range [][]any{{"set", "gone", "v", "px", 1}, {"set", "stays", "v", "ex", 9000}} {
		if err := db.Client.Do(t.Context(), args...).Err(); err != nil {
			t.Fatal(err)
		}
	}
	testkit.Await(t, "the removal", func() error {
		if n, err := db.Client.DBSize(t.Context()).Result(); n != 1 {
			return fmt.Errorf("%d keys, %v", n, err)
		}
		return nil
	})
	if ttl, persisted := db.Client.TTL(t.Context(), "stays"), db.Client.Persist(t.Context(), "stays"); ttl.Val() <= 0 || !persisted.Val() {
		t.Errorf("%v, %v", ttl, persisted)
	}

	feeds, err := admin.Dial([]string{s.GRPC})
	if err != nil {
		t.Fatal(err)
	}
	defer feeds.Close()
	states := func(namespace string) error {
		_, err := feeds.Create(t.Context(), changefeed.Spec{
			ID: "f", Namespace: namespace, SinkURI: "redis://" + s.Client.Options().Addr + "/f", Records: changefeed.States,
		})
		return err
	}
	for what, err := range map[string]error{
		"records of state":          states(Namespace),
		"those of a database":       states(Namespace + "_db1"),
		"notifications of expiries": s.Client.ConfigSet(t.Context(), "notify-keyspace-events", "Ex").Err(),
		"PSYNC":                     s.Client.Do(t.Context(), "psync", "?", "-1").Err(),
	} {
		if err == nil || !strings.Contains(err.Error(), "expiration_policy local_deletion") {
			t.Errorf("%s: %v", what, err)
		}
	}
}
