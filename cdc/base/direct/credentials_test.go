package direct

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/zankv/zankv/cdc/base/secure"
	"github.com/zankv/zankv/cdc/base/secure/certdir"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// cluster is an authority, and a gRPC and an HTTP port that say who called.
type cluster struct {
	dir        *certdir.Dir
	keys       *secure.Keys // of its nodes; nil without TLS
	operator   secure.Files
	grpc, http string
}

func describe(local net.Addr, authorization []string) string {
	p := secure.PeerOf(local)
	return fmt.Sprintf("tls=%v %s/%s %v", p.TLS, p.Cluster, p.Role, authorization)
}

func newCluster(t *testing.T, id string, tls bool) *cluster {
	c := &cluster{dir: must(certdir.Open(t.TempDir(), id))}
	c.operator = must(c.dir.Ensure(certdir.Holder{Role: secure.Operator}, time.Hour)).Files
	rpc, web := listen(t), listen(t)
	c.grpc, c.http = rpc.Addr().String(), web.Addr().String()
	if tls {
		c.keys = must(secure.Load(must(c.dir.Ensure(certdir.Holder{Role: secure.Node}, time.Hour)).Files))
		rpc, web = c.keys.Listen(rpc), c.keys.Listen(web)
	}
	server := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, s grpc.ServerStream) error {
		from, _ := peer.FromContext(s.Context())
		sent := metadata.ValueFromIncomingContext(s.Context(), "authorization")
		return status.Error(codes.Aborted, describe(from.LocalAddr, sent))
	}))
	api := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		local := req.Context().Value(http.LocalAddrContextKey).(net.Addr)
		_, _ = io.WriteString(w, describe(local, req.Header.Values("Authorization")))
	})}
	go func() { _ = server.Serve(rpc) }()
	go func() { _ = api.Serve(web) }()
	t.Cleanup(func() { server.Stop(); _ = api.Close() })
	return c
}

func (c *cluster) settings() Settings {
	return Settings{Cert: c.operator.Cert, Key: c.operator.Key, CA: c.operator.CA}
}

// call and get return the server's description of the caller, or the error's text.
func call(ctx context.Context, address string, opts ...grpc.DialOption) string {
	conn := must(GRPC(address, opts...))
	defer conn.Close()
	return status.Convert(conn.Invoke(ctx, "/test/Who", new(emptypb.Empty), new(emptypb.Empty))).Message()
}

func get(ctx context.Context, client *http.Client, address string) string {
	defer client.CloseIdleConnections()
	resp, err := client.Do(must(http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address, nil)))
	if err != nil {
		return err.Error()
	}
	defer resp.Body.Close()
	return string(must(io.ReadAll(resp.Body)))
}

func contains(t *testing.T, what, got, want string) {
	t.Helper()
	if !strings.Contains(got, want) {
		t.Errorf("%s: got %q, want %q", what, got, want)
	}
}

func tokenFile(t *testing.T, content string) string {
	path := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestWhereCredentialsComeFrom(t *testing.T) {
	c, ctx := newCluster(t, "a", true), t.Context()
	for name, value := range map[string]string{
		CertEnv: c.operator.Cert, KeyEnv: c.operator.Key, CAEnv: c.operator.CA, TokenEnv: "of-environment",
	} {
		t.Setenv(name, value)
	}
	contains(t, "gRPC", call(ctx, c.grpc), "tls=true a/operator [Bearer of-environment]")
	contains(t, "HTTP", get(ctx, HTTP(1, nil), c.http), "tls=true a/operator [Bearer of-environment]")

	ctx = must(Settings{CA: c.operator.CA, Token: "of-context"}.Load()).Context(ctx)
	contains(t, "gRPC with a context", call(ctx, c.grpc), "tls=true / [Bearer of-context]")
	contains(t, "HTTP with a context", get(ctx, HTTP(1, nil), c.http), "tls=true / [Bearer of-context]")

	option := must(c.settings().Load()).Option()
	contains(t, "an option", call(ctx, c.grpc, option), "tls=true a/operator []")
	contains(t, "an option and a Dial", call(ctx, c.grpc, option, Dial(TCP).Option()), "tls=true a/operator []")

	contains(t, "gRPC with a Dial", call(ctx, c.grpc, Dial(TCP).Option()), "tls=false / []")
	contains(t, "HTTP with a Dial", get(ctx, HTTP(1, TCP), c.http), "tls=false / []")
	foreign := Foreign(nil)
	foreign.Transport.(*http.Transport).Proxy = nil // TestNoProxyIsAsked must be the first to read the variables
	contains(t, "a foreign server", get(ctx, foreign, c.http), "tls=false / []")

	t.Setenv(CAEnv, filepath.Join(t.TempDir(), "missing"))
	contains(t, "gRPC with a bad file", call(t.Context(), c.grpc), "no such file")
	contains(t, "HTTP with a bad file", get(t.Context(), HTTP(1, nil), c.http), "no such file")
}

func TestSeveralClusters(t *testing.T) {
	a, b, plain := newCluster(t, "a", true), newCluster(t, "b", true), newCluster(t, "c", false)
	// So both certificates would do for b, and the cluster's id has to decide.
	must(a.dir.Trust(filepath.Join(filepath.Dir(b.dir.CA()), "authority.crt")))
	ctx := must(Settings{
		Cert: a.operator.Cert + "," + b.operator.Cert, Key: a.operator.Key + "," + b.operator.Key, CA: a.operator.CA,
		Except:    plain.grpc + "," + plain.http,
		TokenFile: fmt.Sprintf("127.0.0.0/8=%s,%s=%s", tokenFile(t, "near\r\n"), b.grpc, tokenFile(t, "for-b")),
	}.Load()).Context(t.Context())
	contains(t, "a", call(ctx, a.grpc), "tls=true a/operator [Bearer near]")
	contains(t, "a by name", call(ctx, strings.Replace(a.grpc, "127.0.0.1", "localhost", 1)), "tls=true a/operator []")
	contains(t, "b", call(ctx, b.grpc), "tls=true b/operator [Bearer for-b]")
	contains(t, "b's HTTP", get(ctx, HTTP(1, nil), b.http), "tls=true b/operator [Bearer near]")
	contains(t, "without TLS", call(ctx, plain.grpc), "tls=false")
	contains(t, "HTTP without TLS", get(ctx, HTTP(1, nil), plain.http), "tls=false")
}

func TestFailedHandshakesSayWhatToDo(t *testing.T) {
	a, b, plain := newCluster(t, "a", true), newCluster(t, "b", true), newCluster(t, "c", false)
	credentials := must(a.settings().Load())
	for want, to := range map[string][2]string{
		"leave out the TLS options":         {plain.grpc, plain.grpc},
		"add the authority of that cluster": {b.grpc, b.grpc},
		"zankv certs --hosts db1":           {a.grpc, "db1:12382"},
	} {
		_, err := credentials.Secure(t.Context(), must(TCP(t.Context(), to[0])), to[1])
		if !NeedsCorrection(err) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestBadSettings(t *testing.T) {
	token := tokenFile(t, "x")
	for want, s := range map[string]Settings{
		"1 certificates and 0 keys": {Cert: "a", CA: "ca"},
		"0 files of authorities":    {Cert: "a", Key: "a"},
		"no such file":              {CA: token + ".missing"},
		"holds no certificate":      {CA: token},
		"want HOST":                 {Except: "10.0.0.0/99"},
		"on the first line":         {TokenFile: tokenFile(t, "\nx")},
		"printable ASCII":           {Token: "a\nb"},
		"for the same nodes":        {TokenFile: token + "," + token},
	} {
		_, err := s.Load()
		contains(t, "Load", fmt.Sprint(err), want)
	}
}

func TestRedisPresentsTheToken(t *testing.T) {
	l, got := listen(t), make(chan string, 1)
	const want = "*3\r\n$4\r\nAUTH\r\n$9\r\n@operator\r\n$6\r\nsecret\r\n"
	go func() {
		conn := must(l.Accept())
		defer conn.Close()
		_, _ = conn.Read(make([]byte, 100))
		_, _ = io.WriteString(conn, "-ERR Syntax error in HELLO option\r\n") // as release 1.3.0
		request := make([]byte, len(want))
		_, _ = io.ReadFull(conn, request)
		got <- string(request)
		_, _ = io.WriteString(conn, "-WRONGPASS no\r\n")
		_, _ = io.Copy(conn, conn)
	}()
	conn := must(must(Settings{Token: "secret"}.Load()).Redis("a", "default")(t.Context(), l.Addr().String()))
	defer conn.Close()
	contains(t, "request", <-got, want)
	must(io.WriteString(conn, "+next\r\n"))
	if next := must(bufio.NewReader(conn).ReadString('\n')); next != "+next\r\n" {
		t.Errorf("the caller reads %q, want the answer after that to AUTH", next)
	}
}

func TestLink(t *testing.T) {
	c := newCluster(t, "a", true)
	credentials := must(c.settings().Load())
	secures := NodeTLS(func(Dial) Dial { return credentials.Dial })
	fallsBack := NodeTLS(func(below Dial) Dial { return below })
	for _, test := range []struct {
		node   NodeTLS
		wanted *bool
		want   string
	}{
		{secures, nil, "tls=true"}, {secures, new(true), "tls=true"}, {secures, new(false), "tls=false"},
		{fallsBack, nil, "tls=false"}, {fallsBack, new(true), "must have TLS"}, {nil, new(true), "must have TLS"},
	} {
		contains(t, "link", call(t.Context(), c.grpc, test.node.Link(TCP, test.wanted).Option()), test.want)
	}
}
