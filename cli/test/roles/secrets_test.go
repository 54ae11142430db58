package roles

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/urfave/cli/v2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/admin/adminpb"
	"github.com/zankv/zankv/cdc/client/replaypb"
	cdcapp "github.com/zankv/zankv/cli/zankv-cdc/app"
	repairapp "github.com/zankv/zankv/cli/zankv-repair/app"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/peer/profile"
	"github.com/zankv/zankv/replay/syncer"
)

// witness is a gRPC server at an address that a syncer has chosen. It notes the headers of all calls.
type witness struct {
	address string
	mu      sync.Mutex
	heard   string
}

func (w *world) witness() *witness {
	l, address := w.listen("10.7.0.1")
	x := &witness{address: address}
	server := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, s grpc.ServerStream) error {
		headers, _ := metadata.FromIncomingContext(s.Context())
		x.mu.Lock()
		defer x.mu.Unlock()
		x.heard += fmt.Sprintln(map[string][]string(headers))
		return status.Error(codes.Unavailable, "no node")
	}))
	go func() { _ = server.Serve(l) }() // until Stop
	w.t.Cleanup(server.Stop)
	return x
}

// take returns what it has heard since the last call.
func (x *witness) take() (heard string) {
	x.mu.Lock()
	defer x.mu.Unlock()
	heard, x.heard = x.heard, ""
	return heard
}

// tool runs a command on the operator's machine. It returns the output with the error, and the dialed addresses.
func (w *world) tool(program func(io.Reader, io.Writer, io.Writer) *cli.App, args ...string) (string, *sync.Map) {
	var out strings.Builder
	var dialed sync.Map
	ctx := direct.WithNetwork(w.t.Context(), func(ctx context.Context, address string) (net.Conn, error) {
		dialed.Store(address, nil)
		return w.from(strangerAddress)(ctx, address)
	})
	err := program(strings.NewReader(""), &out, &out).RunContext(ctx, append([]string{"tool"}, args...))
	return fmt.Sprint(out.String(), err), &dialed
}

func (w *world) file(content string) string {
	path := filepath.Join(w.t.TempDir(), "file")
	w.must(os.WriteFile(path, []byte(content), 0o600))
	return path
}

// defineLink defines a link of shop as a syncer.
func (w *world) defineLink(n *node, id, uri string) {
	spec := &adminpb.Spec{Id: id, Namespace: "shop", SinkUri: uri, Runner: changefeed.RunBySyncer}
	_, err := adminpb.NewChangefeedsClient(w.as(syncerRole).grpc(n.grpc)).Create(w.t.Context(),
		&adminpb.CreateRequest{Spec: spec})
	w.must(err)
}

func TestLinksGetNoSecretsOfTools(t *testing.T) {
	t.Setenv(direct.TokenEnv, token)
	t.Setenv(direct.PasswordEnv, password)
	inWorld(t, byToken, func(w *world) {
		n, target := w.cluster(home, firstNode).nodes[0], w.witness()
		for _, peer := range []string{"b", "c"} { // status follows links if there are three clusters
			w.defineLink(n, syncer.ChangefeedID("shop", peer), "zankv://"+target.address)
			_, err := replaypb.NewReplayClient(w.as(syncerRole).grpc(n.grpc)).Confirm(w.t.Context(),
				&replaypb.ConfirmRequest{Namespace: "shop", Peer: peer})
			w.must(err)
		}
		check := func(entrusted bool, options ...string) {
			doctor, _ := w.tool(cdcapp.New, append([]string{"doctor", "--nodes", n.grpc}, options...)...)
			first := target.take()
			standing, _ := w.tool(repairapp.New, append([]string{"status", "--clusters", n.grpc}, options...)...)
			for _, heard := range []string{first, target.take()} {
				if strings.Contains(heard, token) || strings.Contains(heard, password) ||
					(strings.Contains(heard, "token-of-b") && strings.Contains(heard, "password-of-b")) != entrusted {
					t.Errorf("with %v, the target gets %.500s", options, heard)
				}
			}
			if strings.Contains(doctor, direct.LoginsEnv) == entrusted || !strings.Contains(standing, "not checked") {
				t.Errorf("with %v:\n%s\n%s", options, doctor, standing)
			}
		}
		own := "--operator-token-file=10.7.0.0/16=" + w.file("token-of-b")
		check(false)
		check(false, own)
		w.t.Setenv(direct.LoginsEnv, w.file("10.7.0.1 default password-of-b"))
		check(false)
		check(true, own)
	})
}

func TestRedirectedSyncerKeepsItsSecrets(t *testing.T) {
	t.Setenv(direct.PasswordEnv, password)
	inWorld(t, byToken, func(w *world) {
		source, target, other := w.cluster(home, firstNode).nodes[0], w.cluster("b", "10.0.1.1").nodes[0], w.witness()
		credentials, err := direct.Settings{Token: token}.Load()
		w.must(err)
		s, err := syncer.Open(w.t.Context(), syncer.Options{
			Source: []string{source.grpc}, Target: []string{target.grpc}, Namespaces: []string{"shop"},
			Dial:        []grpc.DialOption{w.from(strangerAddress).Option(), credentials.Option()},
			MemoryBytes: syncer.MinMemory, Compression: new("none"),
		})
		w.must(err)
		w.t.Cleanup(func() { w.must(s.Close()) })
		w.run(s.Run)
		for _, nodes := range []string{other.address + "," + target.grpc, other.address} {
			_, err = adminpb.NewChangefeedsClient(w.as(syncerRole).grpc(source.grpc)).Update(w.t.Context(),
				&adminpb.UpdateRequest{
					Id:      syncer.ChangefeedID("shop", "b"),
					SinkUri: new("zankv://" + nodes + "?compression=none"), Restart: true,
				})
			w.must(err)
			w.pause(10 * time.Second)
		}
		if heard := other.take(); heard == "" || strings.Contains(heard, token) || strings.Contains(heard, password) {
			t.Errorf("the new target gets %.500q", heard)
		}
	})
}

func senderOf(namespace string) *replaypb.Sender {
	return &replaypb.Sender{Cluster: "b", Namespace: namespace, Partitions: 1, Hash: meta.HashCRC16}
}

func TestKafkaLoginsOfLinksAreNotUsed(t *testing.T) {
	t.Setenv(direct.TokenEnv, token)
	inWorld(t, byToken, func(w *world) {
		n, ctx := w.cluster(home, firstNode).nodes[0], w.t.Context()
		const broker = "10.7.0.1:9"
		const uri = "kafka://" + broker + "/b?sasl=plain&user=link&password-env=" + direct.TokenEnv
		conn := w.as(syncerRole).grpc(n.grpc)
		w.as(tokenHolder).http(http.MethodPost, n.http+"/synceronly?enable=true")
		_, err := replaypb.NewReplayClient(conn).Adopt(ctx, &replaypb.AdoptRequest{
			Namespace: "shop", Sender: senderOf("shop"), Position: &replaypb.Position{Term: 1, Index: 9},
			Time: time.Now().UnixNano(),
		})
		w.must(err)
		reported := profile.Profile{
			Cluster: "b", Partitions: 1, Changefeeds: []changefeed.Spec{{ID: "orders", Namespace: "shop", SinkURI: uri}},
		}
		_, err = replaypb.NewProfilesClient(conn).Note(ctx,
			&replaypb.PutProfileRequest{Namespace: "shop", Profile: reported.Encode()})
		w.must(err)
		w.pause(2 * time.Minute)
		check := func(line, want string, connects bool) {
			w.t.Helper()
			out, dialed := w.tool(repairapp.New, strings.Fields(line)...)
			if _, got := dialed.Load(broker); got != connects || !strings.Contains(out, want) {
				w.t.Errorf("%s: connects to the broker: %t; want %q in\n%s", line, got, want, out)
			}
		}
		failover := "failover --namespace shop --to " + n.grpc + " --state " + filepath.Join(w.t.TempDir(), "state")
		check(failover+" --changefeeds", "only the link has reported", false)
		check(failover+" --changefeeds --dry-run --kafka "+uri, "create in a: orders", false)

		w.defineLink(n, "sync-shop-from-b", "sync-from-"+uri+"&source=b")
		check("status --clusters "+n.grpc, "--kafka has no URI", false)
		check("status --clusters "+n.grpc+" --kafka "+uri, "can't be read", true)
		check(failover, "--kafka has no URI", false)
		check(failover+" --changefeeds --force", "changefeed orders can't move", false)
		lines := w.audited(filepath.Join(n.dir, "audit.log"))
		if !strings.Contains(lines, "force:true kind:take namespace:shop outcome:done") ||
			strings.Contains(lines, "orders") {
			t.Errorf("the audit log has\n%s", lines)
		}
	})
}
