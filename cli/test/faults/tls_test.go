package faults

import (
	"errors"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/secure"
	"github.com/zankv/zankv/cluster/datanode"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/monitoring/health"
	"github.com/zankv/zankv/cluster/placedriver"
)

const year = 365 * 24 * time.Hour

// certificates holds the files of each process by its name, and those of the clients as "operator".
type certificates struct {
	t      *testing.T
	dir    string
	signer *secure.Authority
	on     bool        // processes start with certificates
	mode   secure.Mode // in their configuration
}

func (s *certificates) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Error(err)
	}
}

func (s *certificates) authority(name string) *secure.Authority {
	a, err := secure.NewAuthority(name, 10*year)
	s.must(err)
	return a
}

func (s *certificates) files(name string) secure.Files {
	base := filepath.Join(s.dir, name)
	return secure.Files{Cert: base + ".crt", Key: base + ".key", CA: filepath.Join(s.dir, "ca.crt")}
}

func (s *certificates) trust(authorities ...*secure.Authority) {
	var all []byte
	for _, a := range authorities {
		all = append(all, a.Cert...)
	}
	s.must(os.WriteFile(s.files("").CA, all, 0o600))
}

func (s *certificates) issue(name string, validFor time.Duration) {
	holder := secure.Peer{Role: secure.Node, Cluster: clusterID, Name: name}
	if name == "operator" {
		holder.Role = secure.Operator
	}
	p, err := s.signer.Issue(holder, []string{"127.0.0.1"}, validFor)
	s.must(err)
	s.must(errors.Join(os.WriteFile(s.files(name).Cert, p.Cert, 0o600), os.WriteFile(s.files(name).Key, p.Key, 0o600)))
}

// keys issues a certificate and loads it, or returns nil while processes start without.
func (s *certificates) keys(name string) *secure.Keys {
	if !s.on {
		return nil
	}
	if s.signer == nil {
		s.signer = s.authority("first")
		s.trust(s.signer)
	}
	s.issue(name, year)
	keys, err := secure.Load(s.files(name))
	s.must(err)
	return keys
}

func (s *certificates) options() Options {
	return Options{
		Partitions: 2,
		Node:       func(n *Node, o *datanode.Options) { o.TLS, o.TLSMode = s.keys(n.Name), s.mode },
		Driver:     func(o *placedriver.Options) { o.TLS, o.TLSMode = s.keys("driver"), s.mode },
		ClientKeys: func() *secure.Keys { return s.keys("operator") },
	}
}

func wantError(t *testing.T, err error, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if err == nil || !strings.Contains(err.Error(), part) {
			t.Fatalf("got %v, want an error with %q", err, part)
		}
	}
}

func terms(c *Cluster) (all []uint64) {
	for _, g := range c.Groups() {
		for _, r := range g.Voters() {
			all = append(all, r.Stat.Term)
		}
	}
	return all
}

// publishing sends numbered messages from one node to a subscriber at another. The returned function stops
// that, and fails the test unless all have arrived in order.
func publishing(c *Cluster, from, to *Node) (check func()) {
	subscriber, err := to.Connect(time.Second)
	c.Must(err)
	_, err = subscriber.Do(time.Hour, "SUBSCRIBE", "news")
	c.Must(err)
	publisher, err := from.Connect(time.Second)
	c.Must(err)
	stop, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		for i := 0; ; i++ {
			select {
			case <-stop:
				return
			case <-time.After(100 * time.Millisecond):
			}
			_, err := publisher.Do(time.Second, "PUBLISH", "news", strconv.Itoa(i))
			_ = subscriber.SetDeadline(time.Now().Add(time.Second))
			if got, failed := subscriber.read(); err != nil || got != "message news "+strconv.Itoa(i) {
				c.T.Errorf("message %d: got %q, %v, %v", i, got, err, failed)
				return
			}
		}
	}()
	return func() {
		close(stop)
		<-done
		c.Must(errors.Join(publisher.Close(), subscriber.Close()))
	}
}

//zankv:test race
func TestFromClearTextToRequiredTLSAndAnotherAuthority(t *testing.T) {
	t.Parallel()
	s := &certificates{t: t, dir: t.TempDir()}
	Run(t, s.options(), func(c *Cluster) {
		t := c.T
		step := func(query string) error { return c.Driver.Call(http.MethodPost, "/cluster/tls?"+query, nil) }
		w, h := c.Write(), record(c)
		w.Progress()
		wantError(t, step("nodes=prefer"), "(127.0.0.1:10011)", "driver", "no certificate")

		s.on = true
		c.Driver.Restart()
		for _, n := range c.Nodes {
			n.Restart()
			c.Await("all replicas", c.Settled)
			w.Progress()
		}
		c.Sleep(40 * time.Second) // leaderships return
		w.Stop()
		for _, err := range w.TakeFailures() { // a client connects again when its node restarts
			if !errors.Is(err, io.EOF) && !errors.Is(err, syscall.ECONNRESET) && !errors.Is(err, syscall.EPIPE) {
				t.Errorf("while the nodes got certificates: %v", err)
			}
		}
		w.Resume()
		h.progress("with certificates")
		before := terms(c)
		c.Driver.Command(http.MethodPost, "/cluster/tls?nodes=prefer&clients=prefer")
		w.Progress()
		h.progress("under prefer")
		c.Nodes[1].Must("CLIENT", "SETNAME", "nightly")
		c.Sleep(time.Second)
		wantError(t, step("clients=require"),
			"127.0.0.1 is connected to redis port 10014", `nightly\") used redis port 10024`)

		w.Stop()
		h.stop()
		c.UseTLS(s.keys("operator"))
		c.Sleep(secure.Remembered + 2*time.Second)
		w.Resume()
		h.resume()
		checkMessages := publishing(c, c.Nodes[0], c.Nodes[1])
		for _, query := range []string{
			"nodes=require", "clients=require", "nodes=accept&clients=accept", "nodes=require&clients=require",
		} {
			c.Must(step(query))
			c.Sleep(2 * time.Second)
			h.progress("after " + query)
		}
		checkMessages()

		// These clients have no certificate, so that their connections outlast the authority.
		w.Stop()
		h.stop()
		anonymous, err := secure.Load(secure.Files{CA: s.files("").CA})
		c.Must(err)
		c.UseTLS(anonymous)
		w.Resume()
		h.resume()
		checkMessages = publishing(c, c.Nodes[2], c.Nodes[0])
		first := s.signer
		s.signer = s.authority("second")
		s.trust(first, s.signer)
		c.Sleep(3 * time.Second)
		for _, name := range []string{"n1", "n2", "n3", "driver"} {
			s.issue(name, year)
			c.Sleep(time.Second)
			h.progress("with a new certificate for " + name)
		}
		s.trust(s.signer)
		c.Sleep(15 * time.Second)
		h.progress("without the first authority")
		h.check()
		checkMessages()
		w.Stop()
		c.Must(errors.Join(w.TakeFailures()...))
		if strings.Contains(c.Logs(), "connections were closed") {
			t.Error("a connection between nodes was closed")
		}
		c.UseTLS(s.keys("operator"))
		if after := terms(c); len(after) != 6 || !slices.Equal(before, after) {
			t.Errorf("the terms went from %v to %v", before, after)
		}
		w.Check()
	})
}

func TestRequiredTLSSurvivesEtcd(t *testing.T) {
	t.Parallel()
	s := &certificates{t: t, dir: t.TempDir(), on: true}
	Run(t, s.options(), func(c *Cluster) {
		t := c.T
		backup, n := c.Etcd.Backup(), c.Nodes[0]
		c.UseTLS(nil)
		plain, err := n.Connect(time.Second)
		c.Must(err)
		defer plain.Close()
		_, err = plain.Do(time.Second, "PING")
		c.Must(err)
		c.UseTLS(s.keys("operator"))
		c.Nodes[2].Stop()
		require := "/cluster/tls?clients=require&nodes=require"
		c.Await("a refusal", func() error {
			if err := c.Driver.Call(http.MethodPost, require, nil); err == nil || strings.Contains(err.Error(), "E_FAILED") {
				return errors.Join(errors.New("none"), err)
			}
			return nil
		})
		wantError(t, c.Driver.Call(http.MethodPost, require, nil), "(127.0.0.1:10031): not checked", "without TLS")
		c.Driver.Command(http.MethodPost, require+"&force=true")
		c.Sleep(2 * time.Second)
		if _, err := plain.Do(time.Second, "PING"); err == nil {
			t.Error("a connection without TLS outlives the step")
		}
		c.Nodes[2].Start()

		n.Stop()
		c.Etcd.SetDown(true)
		n.Start()
		c.UseTLS(nil)
		_, err = n.Do("PING")
		wantError(t, err, "DENIED this port requires TLS")
		wantError(t, n.Call(http.MethodGet, "/ping", nil), "426", "requires TLS")
		c.Etcd.SetDown(false)

		c.Etcd.Restore(backup, true)
		c.Await("the modes in etcd", func() error {
			if got := c.Etcd.Store().View().TLS; got.Clients != secure.Require || got.Nodes != secure.Require {
				return errors.New("they are lower")
			}
			return nil
		})
		wantError(t, c.Driver.Call(http.MethodGet, "/ping", nil), "426")

		n.Stop()
		s.on = false
		wantError(t, n.TryStart(), "has no certificate")
		saved, err := os.ReadFile(filepath.Join(n.Dir(), "placement.json"))
		if c.Must(err); strings.Contains(string(saved), `"cluster_id":"`+clusterID+`"`) {
			t.Error("a release without TLS would start on this directory")
		}
	})
}

func TestOlderNodeHoldsTLSBack(t *testing.T) {
	t.Parallel()
	s := &certificates{t: t, dir: t.TempDir(), on: true}
	Run(t, s.options(), func(c *Cluster) {
		t := c.T
		_, err := c.Etcd.Store().RegisterNode(t.Context(), meta.Node{
			ID: 9, BroadcastAddr: "127.0.0.1", HTTPPort: 10091, RaftAddr: "127.0.0.1:10093", Version: "old",
		})
		c.Must(err)
		c.Sleep(time.Second)
		wantError(t, c.Driver.Call(http.MethodPost, "/cluster/tls?nodes=prefer&force=true", nil), "upgrade node 9")
	})
}

func TestNewClusterRequiresTLS(t *testing.T) {
	t.Parallel()
	s := &certificates{t: t, dir: t.TempDir(), on: true, mode: secure.Require}
	Run(t, s.options(), func(c *Cluster) {
		t := c.T
		w, h := c.Write(), record(c)
		w.Progress()
		s.mode = ""
		added := c.Add(nil)
		c.Sleep(10 * time.Second)
		c.Driver.Move(0, c.Nodes[0])
		c.Within(5*time.Minute, "the new replica", func() error {
			if p := c.Etcd.Placement(0); !p.Has(added.ID()) {
				return errors.New("it has no vote")
			}
			return c.Settled()
		})
		h.progress("with the new replica")
		h.check()
		w.Check()

		var state placedriver.TLSState
		c.Must(c.Driver.Call(http.MethodGet, "/cluster/tls", &state))
		for _, p := range state.Processes {
			if p.Modes.Clients != secure.Require || len(p.Plain) > 0 || p.Certificate == nil {
				t.Errorf("%+v", p)
			}
		}
	})
}

func TestCertificatesRaiseFindings(t *testing.T) {
	t.Parallel()
	s := &certificates{t: t, dir: t.TempDir(), on: true}
	o := s.options()
	o.ClientKeys = nil // doctor connects in clear text
	Run(t, o, func(c *Cluster) {
		t := c.T
		c.Must(os.WriteFile(s.files("n2").Cert, []byte("empty"), 0o600))
		c.Red(health.TLSFiles)
		c.UseTLS(s.keys("operator"))
		c.Nodes[1].Must("SET", "k", "v")
		c.UseTLS(nil)
		s.issue("n2", 10*time.Minute)
		c.Red(health.TLSExpiring)
		var metrics string
		c.Must(c.Nodes[1].Call(http.MethodGet, "/metrics", &metrics))
		if !strings.Contains(metrics, "\nzankv_tls_certificate_expiry_timestamp_seconds 1.9") {
			t.Error("the end of the certificate is no metric")
		}
		s.issue("n2", year)
		c.Green()
	})
}

func TestNodeWithoutCertificateFailsTLSAtOnce(t *testing.T) {
	t.Parallel()
	s := &certificates{t: t, dir: t.TempDir(), on: true}
	Run(t, Options{Nodes: 1}, func(c *Cluster) {
		t := c.T
		c.UseTLS(s.keys("operator"))
		ports := []int{driverPort}
		for port := redisPort; port <= clusterPort; port++ {
			ports = append(ports, c.Nodes[0].firstPort+port)
		}
		for _, port := range ports {
			began := time.Now()
			if _, err := c.dial(t.Context(), address(port)); err == nil || time.Since(began) > time.Second {
				t.Errorf("port %d: got %v after %v", port, err, time.Since(began))
			}
		}
	})
}

func TestFullNodeWaitsForNoHandshake(t *testing.T) {
	t.Parallel()
	s := &certificates{t: t, dir: t.TempDir(), on: true}
	o := s.options()
	o.Nodes = 1
	Run(t, o, func(c *Cluster) {
		t := c.T
		n := c.Nodes[0]
		only, err := n.Connect(time.Second)
		c.Must(err)
		defer only.Close()
		_, err = only.Do(time.Second, "CONFIG", "SET", "maxclients", "1")
		c.Must(err)
		silent, err := c.Host.Dial(t.Context(), n.RedisAddress())
		c.Must(err)
		defer silent.Close()
		late, err := n.Connect(10 * time.Millisecond)
		c.Must(err)
		defer late.Close()
		_, err = late.read()
		wantError(t, err, "max number of clients")
	})
}
