package faults

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cluster/datanode"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/meta/admin"
)

// annDigest is the SHA-256 of the password "ann-secret".
const annDigest = "ee8dae49b99a4f8203b217d8274209533399ef04a3643e4a15ddcd8a516b2015"

// userClient is a connection to one of a node's Redis ports.
type userClient struct {
	c *Cluster
	*Conn
}

func dialPort(n *Node, port int) userClient {
	n.c.T.Helper()
	conn, err := n.c.Host.Dial(n.c.T.Context(), address(n.firstPort+port))
	n.c.Must(err)
	n.c.T.Cleanup(func() { conn.Close() })
	return userClient{n.c, newConn(conn)}
}

// want sends a command line, and wants a reply or an error that contains part.
func (u userClient) want(part, line string) userClient {
	u.c.T.Helper()
	got, err := u.Do(time.Minute, strings.Fields(line)...)
	if err != nil {
		got = err.Error()
	}
	if !strings.Contains(got, part) || part == "" && got != "" {
		u.c.T.Errorf("%s: got %q, want %q", line, got, part)
	}
	return u
}

// closed wants the node to close the connection without a further command.
func (u userClient) closed() {
	u.c.T.Helper()
	_ = u.SetDeadline(time.Now().Add(time.Millisecond))
	if got, err := u.read(); err == nil || os.IsTimeout(err) {
		u.c.T.Errorf("the connection is open: %q, %v", got, err)
	}
}

func loginOnAll(c *Cluster, part, user, password string) {
	c.T.Helper()
	for _, n := range c.Running() {
		dialPort(n, namespacePort).want(part, "AUTH "+user+" "+password)
	}
}

func addNamespace(c *Cluster, name string) {
	c.T.Helper()
	ns := meta.DefaultNamespace()
	ns.Name, ns.Partitions, ns.Replicas = name, 1, 1
	_, err := admin.CreateNamespace(c.T.Context(), c.Etcd.Store(), admin.CreateOptions{Namespace: ns})
	c.Must(err)
	c.Sleep(time.Second)
}

func TestUsersLogInOnAllPortsAndNodes(t *testing.T) {
	t.Parallel()
	Run(t, Options{Namespace: func(ns *meta.Namespace) { ns.Password = "own" }}, func(c *Cluster) {
		addNamespace(c, "other")
		own := dialPort(c.Nodes[0], namespacePort).want("NOAUTH", "ACL USERS").want("OK", "AUTH own")
		own.want("OK", "ACL SETUSER ann on >ann-secret ~* &* +@all")
		for _, n := range c.Nodes {
			dialPort(n, namespacePort).want("OK", "AUTH ann ann-secret").want("ann", "ACL WHOAMI").
				want("OK", "SET k v").want("user=ann ", "CLIENT INFO").want("RESET", "RESET").want("NOAUTH", "GET k")
			dialPort(n, clusterPort).want("cluster", "HELLO 2 AUTH ann ann-secret")
			dialPort(n, namespacePort).want("OK", "AUTH default/ann ann-secret").want("WRONGPASS", "AUTH ann own").
				want("WRONGPASS", "AUTH default ann-secret").want("WRONGPASS", "AUTH other x")
			dialPort(n, redisPort).want("WRONGPASS", "AUTH ann ann-secret").want("WRONGPASS", "AUTH other/ann ann-secret").
				want("OK", "AUTH default/ann ann-secret").want("v", "GET k").want("OK", "SELECT 1").want("ann", "ACL WHOAMI")
		}

		other := dialPort(c.Nodes[0], redisPort).want("ERR", "ACL USERS").want("OK", "AUTH other x")
		other.want(Nil, "ACL GETUSER ann").want("OK", "ACL SETUSER ann on >two +@all")
		namesake := dialPort(c.Nodes[0], redisPort).want("OK", "AUTH other/ann two")
		own.want("3", "CLIENT KILL USER ann")
		namesake.want("PONG", "PING")
		other.want("1", "CLIENT KILL USER other/ann")
		namesake.closed()

		for _, path := range []string{"/stats", "/info", "/cluster/settings/default", "/namespaces/lost"} {
			var answer any
			c.Must(c.Nodes[0].Call(http.MethodGet, path, &answer))
			if text := fmt.Sprint(answer); strings.Contains(text, annDigest) {
				c.T.Errorf("%s shows a hash: %s", path, text)
			}
		}
	})
}

//zankv:test race
func TestDeletedUsersLoseTheirConnections(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "audit.log")
	Run(t, Options{Node: func(_ *Node, o *datanode.Options) { o.AuditFile = path }}, func(c *Cluster) {
		own := dialPort(c.Nodes[0], namespacePort).want("OK", "CONFIG SET slowlog-log-slower-than 0")
		own.want("OK", "ACL SETUSER ann on >ann-secret ~* &* +@all").want("ERR", "ACL SETUSER ann <no-secret").
			want("ACL SETUSER (redacted) (redacted)", "SLOWLOG GET 1")
		idle := dialPort(c.Nodes[1], namespacePort).want("OK", "AUTH ann ann-secret")
		listens := dialPort(c.Nodes[2], namespacePort).want("OK", "AUTH ann ann-secret").want("news", "SUBSCRIBE news")
		own.want("OK", "ACL SETUSER ann off")
		loginOnAll(c, "WRONGPASS", "ann", "ann-secret")
		idle.want("PONG", "PING") // as in Redis
		idle.want("1", "ACL DELUSER ann").closed()
		listens.closed()

		// A node may see only the result of deleting a user and creating another of the name.
		own.want("OK", "ACL SETUSER bob on nopass +@all")
		bob := dialPort(c.Nodes[1], namespacePort).want("OK", "AUTH bob x")
		_, err := c.Etcd.Store().Update(c.T.Context(), Namespace, func(ns *meta.Namespace) error {
			later := ns.Users["bob"]
			later.ID++
			return ns.SetUsers(map[string]meta.User{"bob": later})
		})
		c.Must(err)
		c.Sleep(time.Second)
		bob.closed()
	})
	text, err := os.ReadFile(path)
	for _, part := range []string{`"rights":"~* &* +@all"`, `"who":"user default/ann"`, `"what":"ACL DELUSER"`} {
		if !strings.Contains(string(text), part) {
			t.Errorf("the audit log lacks %s: %s, %v", part, text, err)
		}
	}
	if strings.Contains(string(text), "secret") || strings.Contains(string(text), annDigest) {
		t.Errorf("the audit log has a password: %s", text)
	}
}

func TestUsersOutliveRestartsAndEtcd(t *testing.T) {
	t.Parallel()
	Run(t, Options{NoDriver: true}, func(c *Cluster) {
		c.Nodes[0].Must("ACL", "SETUSER", "gone", "on", ">pw")
		backup := c.Etcd.Backup()
		c.Nodes[0].Must("ACL", "SETUSER", "ann", "on", "#"+annDigest)
		c.Nodes[0].Must("ACL", "DELUSER", "gone")
		check := func() {
			c.T.Helper()
			loginOnAll(c, "OK", "ann", "ann-secret")
			loginOnAll(c, "WRONGPASS", "gone", "pw")
		}
		c.Etcd.SetDown(true)
		for _, n := range c.Nodes {
			n.Restart()
		}
		c.Await("all replicas", c.Settled)
		check()
		dialPort(c.Nodes[0], namespacePort).want("etcd didn't confirm", "ACL SETUSER bob")

		c.Etcd.SetDown(false)
		c.Etcd.RefuseChanges(true)
		c.Etcd.Restore(backup, false)
		c.Sleep(10 * time.Second)
		check()
		c.Etcd.RefuseChanges(false) // the nodes haven't corrected it yet
		dialPort(c.Nodes[0], namespacePort).want("try again", "ACL SETUSER bob")
		c.Await("the correction", func() error {
			_, err := c.Nodes[0].Do("ACL", "SETUSER", "bob")
			return err
		})
		check()
	})
}

// deafStore is a store whose changes don't reach its node after deaf is closed.
type deafStore struct {
	meta.Store
	deaf chan struct{}
}

func (s deafStore) Watch(ctx context.Context) <-chan *meta.View {
	heard := make(chan *meta.View)
	go func() {
		defer close(heard)
		for v := range s.Store.Watch(ctx) {
			select {
			case <-s.deaf:
				continue
			default:
			}
			select {
			case heard <- v:
			case <-ctx.Done():
			}
		}
	}()
	return heard
}

func TestChangeOfUsersNamesTheNodesThatLackIt(t *testing.T) {
	t.Parallel()
	var deaf chan struct{}
	Run(t, Options{NoDriver: true, Node: func(n *Node, o *datanode.Options) {
		if len(n.c.Nodes) == 3 {
			deaf = make(chan struct{})
			o.Meta = deafStore{o.Meta, deaf}
		}
	}}, func(c *Cluster) {
		own := dialPort(c.Nodes[0], namespacePort)
		close(deaf)
		own.want(fmt.Sprintf("the change is stored, but nodes [%d] haven't", c.Nodes[2].ID()), "ACL SETUSER ann")
		c.Nodes[2].Stop()
		own.want("OK", "ACL SETUSER bob")

		older := meta.Node{ID: 99, BroadcastAddr: "127.0.0.1", RaftAddr: "127.0.0.1:1"}
		session, err := c.Etcd.Store().RegisterNode(c.T.Context(), older)
		c.Must(err)
		c.Sleep(time.Second)
		own.want("nodes [99] run an earlier release", "ACL SETUSER carl")
		c.Must(session.Close(c.T.Context()))
		c.Sleep(time.Second)
		own.want("OK", "ACL SETUSER carl")
	})
}

func TestNamespaceClosedToAllButItsUsers(t *testing.T) {
	t.Parallel()
	Run(t, Options{}, func(c *Cluster) {
		own := dialPort(c.Nodes[0], namespacePort).want("OK", "SELECT 1").want("OK", "SET k v")
		own.want("another user must be on", "ACL SETUSER default off").want("OK", "ACL SETUSER root on >pw ~* +@all")
		authed := dialPort(c.Nodes[1], namespacePort).want("OK", "AUTH default any")
		listens := dialPort(c.Nodes[2], namespacePort).want("news", "SUBSCRIBE news")
		own.want("OK", "ACL SETUSER default off").want("NOAUTH", "GET k")
		authed.closed()
		listens.closed()
		loginOnAll(c, "WRONGPASS", "default", "any")
		dialPort(c.Nodes[1], redisPort).want("NOAUTH", "GET default:t:k").want("NOAUTH", "GET default_db1:t:k").
			want("WRONGPASS", "AUTH default_db1 any")
		root := dialPort(c.Nodes[1], namespacePort).want("OK", "AUTH root pw")
		root.want("OK", "SELECT 2").want("OK", "SET k v").want("user default off nopass", "ACL LIST")
		for name, ns := range c.Etcd.Store().View().Namespaces {
			if ns.Password == "" || ns.Database != 0 && ns.Users != nil {
				c.T.Errorf("%s is open to an earlier release, or has users of its own: %+v", name, ns.Namespace)
			}
		}

		root.want("OK", "ACL SETUSER default on")
		own.want("v", "GET k")
		c.Sleep(time.Second)
		dialPort(c.Nodes[1], redisPort).want("OK", "AUTH default_db2 any").want("no users of its own", "ACL USERS")

		// The operator opens a namespace whose administrators have lost their passwords.
		root.want("OK", "ACL SETUSER default off")
		c.Must(c.Driver.Call(http.MethodPost, "/cluster/namespace/meta/update?namespace=default&password=new", nil))
		c.Sleep(time.Second)
		loginOnAll(c, "OK", "default", "new")
		root.want("OK", "ACL SETUSER default off")
		loginOnAll(c, "WRONGPASS", "default", "new")
		root.want("OK", "ACL SETUSER default on")
		loginOnAll(c, "OK", "default", "new")
		loginOnAll(c, "WRONGPASS", "default", "any")
	})
}

func TestACLLogAndUsersEndWithTheirNamespace(t *testing.T) {
	t.Parallel()
	Run(t, Options{Nodes: 1}, func(c *Cluster) {
		addNamespace(c, "jobs")
		n := c.Nodes[0]
		jobs := dialPort(n, redisPort).want("OK", "AUTH jobs x").want("OK", "ACL SETUSER ann on >pw +@all")
		guesser := dialPort(n, redisPort)
		guesser.want("WRONGPASS", "AUTH jobs/ann x").want("WRONGPASS", "AUTH jobs/bob x").want("WRONGPASS", "AUTH jobs/ann y")
		jobs.want("count 2 reason auth context toplevel object AUTH username ann age-seconds 0 ", "ACL LOG 1")
		dialPort(n, namespacePort).want("", "ACL LOG").want("OK", "ACL LOG RESET")
		c.Sleep(2 * time.Minute)
		guesser.want("WRONGPASS", "AUTH jobs/ann x")
		jobs.want("count 1 ", "ACL LOG 1").want("entry-id 2 ", "ACL LOG 1").want("count 2 ", "ACL LOG")
		for i := range 200 {
			guesser.want("WRONGPASS", fmt.Sprintf("AUTH jobs/u%d x", i))
		}
		if all, _ := jobs.Do(time.Minute, "ACL", "LOG", "1000"); strings.Count(all, "entry-id") != 128 {
			c.T.Errorf("%d entries, want 128", strings.Count(all, "entry-id"))
		}

		ann := dialPort(n, redisPort).want("OK", "AUTH jobs/ann pw")
		c.Must(c.Driver.Call(http.MethodDelete, "/cluster/namespace/delete?namespace=jobs&grace=0s", nil))
		c.Await("the purge", func() error {
			if v := c.Etcd.Store().View(); v.Namespaces["jobs"] != nil || len(v.Purges) > 0 {
				return meta.ErrExists
			}
			return nil
		})
		ann.closed()
		addNamespace(c, "jobs")
		dialPort(n, redisPort).want("OK", "AUTH jobs x").want("", "ACL LOG").want("WRONGPASS", "AUTH jobs/ann pw")
	})
}
