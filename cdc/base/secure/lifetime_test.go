package secure

import (
	"crypto/tls"
	"errors"
	"fmt"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/testkit/memnet"
)

func TestGateKnowsTheCertificatesOfItsClients(t *testing.T) {
	bubble(t, func(t *testing.T, network *memnet.Network, a *Authority) {
		node := newMachine(t, network, a, nodeOfA).start("a", GRPC)
		for _, holder := range []Peer{nodeOfA, {Role: Syncer, Cluster: "a"}, {Role: Syncer, Cluster: "a"}} {
			if err := echoes(sure(newMachine(t, network, a, holder).call(node))); err != nil {
				t.Fatal(err)
			}
		}
		got := node.Lifetimes()
		if len(got) != 1 || !strings.Contains(got[0].Subject, "syncer") || time.Until(got[0].Expires) > time.Hour {
			t.Errorf("%+v: want the syncer's certificate once", got)
		}
	})
}

func TestSinksKnowTheLatestCertificates(t *testing.T) {
	bubble(t, func(t *testing.T, network *memnet.Network, a *Authority) {
		server, client := newMachine(t, network, a, nodeOfA).start("a", GRPC), newMachine(t, network, a, nodeOfA)
		config := sure(Load(client.Files)).latest().client(server.address)
		WatchSink(config)
		for _, want := range []string{"for a sink 1h0m0s,of a sink 1h0m0s,of a sink 24h0m0s,",
			"for a sink 30m0s,of a sink 59m0s,of a sink 23h30m0s,"} {
			conn := tls.Client(sure(client.host.Dial(t.Context(), server.address)), config)
			err, got := errors.Join(echoes(conn), conn.Close()), ""
			for _, l := range soonest(OfSinks()) {
				got += fmt.Sprint(l.Use, " ", time.Until(l.Expires).Round(time.Minute), ",")
			}
			if err != nil || got != want {
				t.Errorf("%s %v: want %s", got, err, want)
			}
			time.Sleep(29 * time.Minute)
			server.issue(a, nodeOfA, localhost)
			time.Sleep(time.Minute)
			synctest.Wait()
		}
	})
	testkit.Await(t, "the end of an unused configuration", func() error {
		runtime.GC()
		if left := OfSinks(); len(left) > 0 {
			return fmt.Errorf("%v are left", left)
		}
		return nil
	})
}
