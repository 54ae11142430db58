package etcdmeta

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/meta/etcdserver"
	"github.com/zankv/zankv/cluster/meta/metatest"
)

// authority signs certificates and writes them to a folder.
type authority struct {
	t    *testing.T
	dir  string
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
}

func newAuthority(t *testing.T, name string) *authority {
	a := &authority{t: t, dir: t.TempDir()}
	a.cert, a.key = a.sign(name, true)
	return a
}

func (a *authority) path(name string) string { return filepath.Join(a.dir, name) }

// sign writes <name>.crt and <name>.key.
func (a *authority) sign(name string, ca bool) (*x509.Certificate, *ecdsa.PrivateKey) {
	a.t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		a.t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(time.Now().UnixNano()), Subject: pkix.Name{CommonName: name}, IsCA: ca, BasicConstraintsValid: ca,
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour), IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		KeyUsage: x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	parent, signer := a.cert, a.key
	if ca {
		parent, signer = template, key
	}
	der, err := x509.CreateCertificate(rand.Reader, template, parent, &key.PublicKey, signer)
	if err != nil {
		a.t.Fatal(err)
	}
	keyDER, err := x509.MarshalECPrivateKey(key)
	if err != nil {
		a.t.Fatal(err)
	}
	write := func(file, kind string, der []byte) {
		if err := os.WriteFile(a.path(file), pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}), 0o600); err != nil {
			a.t.Fatal(err)
		}
	}
	write(name+".crt", "CERTIFICATE", der)
	write(name+".key", "EC PRIVATE KEY", keyDER)
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		a.t.Fatal(err)
	}
	return cert, key
}

const secret = "correct horse"

// enableAuth creates the user zankv, who has access to the keys of one cluster only.
func enableAuth(t *testing.T, c *clientv3.Client) {
	t.Helper()
	ctx := t.Context()
	steps := []func() error{
		func() error { _, err := c.RoleAdd(ctx, "zankv"); return err },
		func() error {
			from := layout{prefix: root + cluster + "/"}.prefix
			_, err := c.RoleGrantPermission(ctx, "zankv", from, clientv3.GetPrefixRangeEnd(from), clientv3.PermissionType(clientv3.PermReadWrite))
			return err
		},
		func() error { _, err := c.UserAdd(ctx, "root", "r"); return err },
		func() error { _, err := c.UserGrantRole(ctx, "root", "root"); return err },
		func() error { _, err := c.UserAdd(ctx, "zankv", secret); return err },
		func() error { _, err := c.UserGrantRole(ctx, "zankv", "zankv"); return err },
		func() error { _, err := c.AuthEnable(ctx); return err },
	}
	for _, step := range steps {
		if err := step(); err != nil {
			t.Fatal(err)
		}
	}
}

// TestAccess connects to an etcd that requires a certificate, a user and a password. With all three
// the store works. If one is missing, the error names it.
func TestAccess(t *testing.T) {
	ca := newAuthority(t, "ca")
	ca.sign("server", false)
	ca.sign("node", false)
	etcd := startEtcd(t, etcdserver.Options{DataDir: t.TempDir(), CertFile: ca.path("server.crt"), KeyFile: ca.path("server.key"), ClientCAFile: ca.path("ca.crt")})
	endpoint := "https://" + etcd.Endpoint()
	password := ca.path("password")
	if err := os.WriteFile(password, []byte(secret+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	access := meta.Access{User: "zankv", PasswordFile: password, CAFile: ca.path("ca.crt"), CertFile: ca.path("node.crt"), KeyFile: ca.path("node.key")}
	tls, err := access.TLS()
	if err != nil {
		t.Fatal(err)
	}
	admin, err := clientv3.New(clientv3.Config{Endpoints: []string{endpoint}, TLS: tls, Logger: zap.NewNop()})
	if err != nil {
		t.Fatal(err)
	}
	defer admin.Close()
	enableAuth(t, admin)

	open := func(access meta.Access) *Store {
		s, err := Open(Options{Endpoints: []string{endpoint}, ClusterID: cluster, Access: access})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = s.Close() })
		return s
	}
	s := open(access)
	if err := s.Refused(t.Context()); err != nil {
		t.Fatal(err)
	}
	create(t, s, "default", 2)
	metatest.Until(t, s, "the namespace", has("default"))
	id, err := s.AllocateNodeID(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := s.RegisterNode(t.Context(), metatest.Node(id)); err != nil {
		t.Fatal(err)
	}
	r := s.Changefeeds()
	if err := r.Create(t.Context(), metatest.Changefeed("f")); err != nil {
		t.Fatal(err)
	}
	if _, err := r.Claim(t.Context(), "f", 0, "a"); err != nil {
		t.Fatal(err)
	}
	if u, err := s.Usage(t.Context()); err != nil || u.Bytes == 0 || u.UsedBytes == 0 || u.QuotaBytes != 2<<30 || len(u.Alarms) != 0 {
		t.Fatalf("usage %+v, %v", u, err)
	}

	t.Setenv(meta.PasswordEnv, "wrong "+secret)
	var all sync.WaitGroup
	for name, spoil := range map[string]func(*meta.Access){
		"invalid user ID or password": func(a *meta.Access) { a.PasswordFile = "" },
		"permission denied":           func(a *meta.Access) { a.User, a.PasswordFile = "", "" },
		"unknown authority":           func(a *meta.Access) { a.CAFile = "" },
		"certificate required":        func(a *meta.Access) { a.CertFile, a.KeyFile = "", "" },
	} {
		wrong := access
		spoil(&wrong)
		s := open(wrong)
		all.Go(func() {
			err := s.Refused(t.Context())
			if err == nil || !strings.Contains(err.Error(), name) || strings.Contains(err.Error(), secret) {
				t.Errorf("want a refusal for %q, got %v", name, err)
			}
		})
	}
	all.Wait()
}

// TestUserBeforeEtcd opens a store with a user while etcd is down. It must connect once etcd is up.
func TestUserBeforeEtcd(t *testing.T) {
	e := newEtcdOn(t)
	s := open(t, e.s.Endpoint(), cluster)
	create(t, s, "default", 1)
	enableAuth(t, s.client)
	endpoint := e.s.Endpoint()
	e.s.Close()
	t.Setenv(meta.PasswordEnv, secret)
	later, err := Open(Options{Endpoints: []string{endpoint}, ClusterID: cluster, Access: meta.Access{User: "zankv"}, RequestTimeout: time.Second})
	if err != nil {
		t.Fatal(err)
	}
	defer later.Close()
	if err := later.Refused(t.Context()); err != nil {
		t.Fatalf("an etcd that is down refuses: %v", err)
	}
	e.start()
	metatest.Until(t, later, "the namespace", has("default"))
}

func TestAccessOptions(t *testing.T) {
	secure, plain := []string{"https://a:1"}, []string{"http://a:1"}
	for name, wrong := range map[string]Options{
		"no password":       {Endpoints: plain, Access: meta.Access{User: "u"}},
		"no file":           {Endpoints: plain, Access: meta.Access{User: "u", PasswordFile: "/none"}},
		"no user":           {Endpoints: plain, Access: meta.Access{PasswordFile: "/none"}},
		"plain addresses":   {Endpoints: plain, Access: meta.Access{CAFile: "/none"}},
		"mixed addresses":   {Endpoints: append(secure, plain...)},
		"no such authority": {Endpoints: secure, Access: meta.Access{CAFile: "/none"}},
		"no authority":      {Endpoints: secure, Access: meta.Access{CAFile: "access_test.go"}},
		"half a pair":       {Endpoints: secure, Access: meta.Access{CertFile: "x"}},
		"no such pair":      {Endpoints: secure, Access: meta.Access{CertFile: "/none", KeyFile: "/none"}},
	} {
		wrong.ClusterID = cluster
		if s, err := Open(wrong); err == nil {
			_ = s.Close()
			t.Errorf("%s: opened", name)
		}
	}
}

// The kernel accepts connections for a frozen etcd. That says nothing about the certificates.
func TestSilenceIsNoRefusal(t *testing.T) {
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	s, err := Open(Options{Endpoints: []string{"https://" + silent.Addr().String()}, ClusterID: cluster,
		Access: meta.Access{CAFile: newAuthority(t, "ca").path("ca.crt")}, RequestTimeout: 200 * time.Millisecond})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	if err := s.Refused(t.Context()); err != nil {
		t.Error(err)
	}
}

func TestCertificatesAreWatched(t *testing.T) {
	ca := newAuthority(t, "ca")
	ca.sign("server", false)
	ca.sign("node", false)
	etcd := startEtcd(t, etcdserver.Options{
		DataDir: t.TempDir(), CertFile: ca.path("server.crt"), KeyFile: ca.path("server.key"),
	})
	for ahead, want := range map[time.Duration]string{
		0: "for etcd CN=node,of etcd CN=server,of etcd CN=ca,", 2 * time.Hour: "for etcd CN=node,of etcd CN=server,",
	} {
		s, err := Open(Options{Endpoints: []string{"https://" + etcd.Endpoint()}, ClusterID: cluster,
			Access: meta.Access{CAFile: ca.path("ca.crt"), CertFile: ca.path("node.crt"), KeyFile: ca.path("node.key")}})
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		later := &Store{opts: s.opts, ctx: s.ctx, tls: s.tls.Clone()}
		later.tls.Time = func() time.Time { return time.Now().Add(ahead) }
		watched := later.WatchCertificates()
		testkit.Await(t, "the certificates", func() error {
			got := ""
			for _, l := range watched() {
				got += l.Use + " " + l.Subject + ","
			}
			if got != want {
				return fmt.Errorf("%v ahead, they are %s", ahead, got)
			}
			return nil
		})
	}
}
