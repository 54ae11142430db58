package direct

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"
)

func setLogins(t *testing.T, text string) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "logins")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv(LoginsEnv, path)
}

// A node gets the login of its own cluster, and no other.
func TestLoginForEachCluster(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, s grpc.ServerStream) error {
		sent, _ := metadata.FromIncomingContext(s.Context())
		return fmt.Errorf("%s %s", sent[UserKey], sent[PasswordKey])
	}))
	go func() { _ = server.Serve(l) }()
	defer server.Stop()
	ctx := WithNetwork(t.Context(), func(context.Context, string) (net.Conn, error) {
		return net.Dial("tcp", l.Addr().String()) // the server stands in for every node
	})
	t.Setenv(UserEnv, "ann")
	t.Setenv(PasswordEnv, "general")
	setLogins(t, "# both\r\n\r\n127.1.0.0/16 default of-a\r\n127.2.0.1,127.1.0.9:2\trepair  of #b \r\n")
	for address, want := range map[string]string{
		"127.1.0.9:1": "[] [of-a]",
		"127.1.0.9:2": "[repair] [of #b]",
		"127.2.0.1:1": "[repair] [of #b]",
		"127.3.0.1:1": "[ann] [general]",
	} {
		conn, err := GRPC(address)
		if err != nil {
			t.Fatal(err)
		}
		err = conn.Invoke(ctx, "/any/call", new(emptypb.Empty), new(emptypb.Empty))
		if got := status.Convert(err).Message(); got != want {
			t.Errorf("%s got %s, want %s", address, got, want)
		}
		conn.Close()
	}
}

func TestBadLogins(t *testing.T) {
	for text, want := range map[string]string{
		"# none":                     "no logins",
		"\nhost secret":              "line 2: want HOSTS USER PASSWORD",
		"a, b default secret":        "line 1: want HOST,",
		"secret/1 default host":      "line 1: want HOST,",
		"a ann secret\nA bob secret": "line 2: one of its hosts",
	} {
		setLogins(t, text)
		if got := fmt.Sprint(CheckLogins()); !strings.Contains(got, want) || strings.Contains(got, "secret") {
			t.Errorf("%q: got %s, want %s", text, got, want)
		}
	}
}
