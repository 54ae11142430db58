package metatest

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/secure"
	"github.com/zankv/zankv/cluster/meta"
)

// DriverProcess is a placement driver's connection to a cluster.
type DriverProcess struct {
	meta.Store
	Drivers meta.Drivers
	// Die ends the process without a farewell.
	Die func()
	// Depose ends the leading driver's office behind its back.
	Depose func()
}

// RunDrivers checks an implementation of meta.Drivers. cluster creates an empty cluster and returns
// a function that connects a process to it.
func RunDrivers(t *testing.T, cluster func(t *testing.T) (connect func(t *testing.T) DriverProcess)) {
	tests := []struct {
		name string
		run  func(*testing.T, func(*testing.T) DriverProcess)
	}{
		{"one driver is elected, and another succeeds it", testSuccession},
		{"a dead driver is replaced", testDeadDriver},
		{"a deposed driver can't write", testDeposed},
		{"bad records are refused", testRecordBad},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) { tt.run(t, cluster(t)) })
	}
}

// Driver returns a placement driver that can be registered.
func Driver(port string) meta.Driver {
	return meta.Driver{ID: "127.0.0.1:" + port, BroadcastAddr: "127.0.0.1", HTTPPort: 18001, Version: "1"}
}

func stand(t *testing.T, p DriverProcess, port string) meta.Candidacy {
	t.Helper()
	return must[meta.Candidacy](t)(p.Drivers.Stand(Driver(port)))
}

// patience bounds the wait for an election. It includes the lease of a dead driver.
const patience = time.Minute

func elected(t *testing.T, c meta.Candidacy) meta.Office {
	t.Helper()
	select {
	case o := <-c.Elected():
		return o
	case <-time.After(patience):
		t.Fatal("nobody was elected")
		return nil
	}
}

func untilDrivers(t *testing.T, d meta.Drivers, what string, ok func(*meta.DriversView) bool) *meta.DriversView {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	for v := range d.Watch(ctx) {
		if ok(v) {
			return v
		}
	}
	t.Fatalf("no view with %s; last is %+v", what, d.View())
	return nil
}

func testSuccession(t *testing.T, connect func(*testing.T) DriverProcess) {
	a, b := connect(t), connect(t)
	first := stand(t, a, "1")
	office := elected(t, first)
	second := stand(t, b, "2")
	v := untilDrivers(t, b.Drivers, "both", func(v *meta.DriversView) bool { return len(v.Drivers) == 2 })
	if v.Leader != "127.0.0.1:1" || v.LeadingDriver() == nil || *v.LeadingDriver() != Driver("1") || v.Drivers[1] != Driver("2") {
		t.Fatalf("drivers are %+v", v)
	}
	for name, value := range map[string]string{"steps/default-0": "one", "settings": "two", "gone": "three"} {
		if err := office.Record(t.Context(), name, []byte(value)); err != nil {
			t.Fatal(err)
		}
	}
	if err := office.Record(t.Context(), "gone", nil); err != nil {
		t.Fatal(err)
	}
	select {
	case <-second.Elected():
		t.Fatal("two drivers lead")
	default:
	}
	if err := first.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	next := elected(t, second)
	v = b.Drivers.View()
	if len(v.Records) != 2 || string(v.Records["steps/default-0"]) != "one" || string(v.Records["settings"]) != "two" {
		t.Errorf("the successor finds the records %q", v.Records)
	}
	wantIs(t, office.Record(t.Context(), "settings", []byte("late")), meta.ErrDeposed)
	<-office.Lost()
	if err := next.Record(t.Context(), "settings", []byte("new")); err != nil {
		t.Fatal(err)
	}
	v = untilDrivers(t, b.Drivers, "the new record", func(v *meta.DriversView) bool { return string(v.Records["settings"]) == "new" })
	if len(v.Drivers) != 1 || v.Leader != "127.0.0.1:2" {
		t.Errorf("drivers are %+v", v)
	}
}

func testDeadDriver(t *testing.T, connect func(*testing.T) DriverProcess) {
	a, b := connect(t), connect(t)
	elected(t, stand(t, a, "1"))
	second := stand(t, b, "2")
	a.Die()
	elected(t, second)
	untilDrivers(t, b.Drivers, "one driver", func(v *meta.DriversView) bool { return len(v.Drivers) == 1 && v.Leader == "127.0.0.1:2" })
}

// testDeposed lets a driver write that believes in vain to lead.
func testDeposed(t *testing.T, connect func(*testing.T) DriverProcess) {
	p := connect(t)
	c := stand(t, p, "1")
	old := elected(t, c)
	ns, placements := Namespace("default", 1, 3)
	created := must[meta.Namespace](t)(old.CreateNamespace(t.Context(), ns, placements))
	id := meta.PartitionID{Namespace: "default"}
	must[meta.Placement](t)(old.UpdatePlacement(t.Context(), id, join(9)))
	must[meta.Namespace](t)(old.Update(t.Context(), "default", setPolicy(meta.ConflictElement)))
	must[meta.Namespace](t)(old.Update(t.Context(), "default", deleted(0)))
	p.Depose()
	other, more := Namespace("other", 1, 3)
	for what, write := range map[string]func(meta.Office) error{
		"create": func(o meta.Office) error { _, err := o.CreateNamespace(t.Context(), other, more); return err },
		"restore": func(o meta.Office) error {
			o2 := created
			o2.Name = "again"
			o2.MinGID += 10 * meta.GroupStride
			return o.RestoreNamespace(t.Context(), o2, named(placements, "again"))
		},
		"place": func(o meta.Office) error { _, err := o.UpdatePlacement(t.Context(), id, join(10)); return err },
		"configure": func(o meta.Office) error {
			_, err := o.Update(t.Context(), "default", setPolicy(meta.ConflictDefault))
			return err
		},
		"tls": func(o meta.Office) error {
			return o.SetTLS(t.Context(), secure.Modes{Clients: secure.Prefer, Nodes: secure.Prefer, Changed: 1})
		},
		"purge":  func(o meta.Office) error { return o.PurgeNamespace(t.Context(), "default", time.Now()) },
		"record": func(o meta.Office) error { return o.Record(t.Context(), "settings", []byte("1")) },
	} {
		if err := write(old); !errors.Is(err, meta.ErrDeposed) {
			t.Errorf("%s: got %v, want %v", what, err, meta.ErrDeposed)
		}
	}
	select {
	case <-old.Lost():
	case <-time.After(patience):
		t.Fatal("the old office still counts")
	}
	again := elected(t, c)
	got := must[meta.Placement](t)(again.UpdatePlacement(t.Context(), id, func(*meta.Placement) error { return nil }))
	if got.HasReplica(10) || !got.HasReplica(9) {
		t.Errorf("placement %+v, want node 9 and not 10", got)
	}
	must[meta.Namespace](t)(again.CreateNamespace(t.Context(), other, more))
}

// named returns the placements for a namespace of another name.
func named(placements []meta.Placement, name string) []meta.Placement {
	all := make([]meta.Placement, len(placements))
	for i := range placements {
		all[i] = placements[i].Clone()
		all[i].Partition.Namespace = name
	}
	return all
}

func testRecordBad(t *testing.T, connect func(*testing.T) DriverProcess) {
	office := elected(t, stand(t, connect(t), "1"))
	wantIs(t, office.Record(t.Context(), "big", make([]byte, meta.MaxRecord+1)), meta.ErrTooLarge)
	for _, name := range []string{"", strings.Repeat("n", 300)} {
		if err := office.Record(t.Context(), name, []byte("1")); err == nil {
			t.Errorf("a record with a name of %d bytes was stored", len(name))
		}
	}
}
