package placedriver

import (
	"context"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/auth/access"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/nodeapi"
)

// Only uneven digests make the driver send a request.
func TestUnevenIndexes(t *testing.T) {
	const leaderless = "no leader"
	for digests, want := range map[[3]string]bool{
		{"0", "0", "0"}: false, {"a", "a", "a"}: false, {"a", "a", "0"}: true, {"0", "a", "a"}: true,
		{"a", "0", ""}: false, {"a", "0", leaderless}: false,
	} {
		s := &survey{groups: map[meta.PartitionID]*group{}}
		ns := &meta.NamespaceView{Partitions: make([]meta.PartitionView, len(digests))}
		for i, digest := range digests {
			id := meta.PartitionID{Namespace: "n", Number: i}
			if ns.Partitions[i].Placement.Partition = id; digest != leaderless {
				s.groups[id] = newGroup(1, &nodeapi.RaftGroup{Indexes: digest})
			}
		}
		if got := s.unevenIndexes(ns); got != want {
			t.Errorf("%q: got %t", digests, got)
		}
	}
}

func TestIndexChangesNeedPasswordAndFormat(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		_, store := newMemWorld(t, 1, 1, 1)
		l := &leader{Driver: New(Options{
			Meta: store, Drivers: store.Drivers(), Allow: access.Everywhere, Logger: slog.New(slog.DiscardHandler),
		})}
		name := slices.Collect(maps.Keys(store.View().Namespaces))[0]
		for _, c := range []struct {
			format         int
			from, password string
			want           int
		}{
			{event.IndexFormat - 1, "127.0.0.1:1", "", http.StatusConflict},
			{event.IndexFormat, "192.0.2.9:1", "", http.StatusForbidden},
			{event.IndexFormat, "192.0.2.9:1", "wrong", http.StatusForbidden},
			{event.IndexFormat, "192.0.2.9:1", "secret", http.StatusOK},
			{event.IndexFormat, "127.0.0.1:1", "", http.StatusOK},
		} {
			if _, err := store.Update(t.Context(), name, func(ns *meta.Namespace) error {
				ns.Password, ns.EventFormat = "secret", c.format
				return nil
			}); err != nil {
				t.Fatal(err)
			}
			ctx := context.WithValue(t.Context(), http.LocalAddrContextKey, &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
			r := httptest.NewRequestWithContext(ctx, http.MethodPost, "/?table=t&indextype=hash_secondary&namespace="+name, nil)
			r.RemoteAddr = c.from
			r.SetBasicAuth("", c.password)
			got := http.StatusOK
			if _, _, err := l.indexedTable(r); err != nil {
				got = statusOf(err)
			}
			if got != c.want {
				t.Errorf("%+v: got status %d", c, got)
			}
		}
	})
}
