package resp

import (
	"math"
	"net"
	"os/exec"
	"regexp"
	"strconv"
	"testing"

	"github.com/zankv/zankv/cluster/auth/acl"
	"github.com/zankv/zankv/cluster/command"
)

// BenchmarkConnGet measures the front end alone: one client sends pipelines of GETs, answered from
// a map.
func BenchmarkConnGet(b *testing.B) { benchPipelines(b, encode("GET", "key:000000001")) }

// BenchmarkConnSet does the same with SETs of 128 bytes, which go through Submit.
func BenchmarkConnSet(b *testing.B) {
	benchPipelines(b, encode("SET", "key:000000001", string(make([]byte, 128))))
}

// BenchmarkConnGetAsUser is BenchmarkConnGet for a user whose third key pattern matches.
func BenchmarkConnGetAsUser(b *testing.B) {
	benchPipelines(b, encode("GET", "key:000000001"), "on", "nopass", "+@all", "-@dangerous", "~a:*", "%R~b:*", "~key:*")
}

// benchPipelines logs in as a user if there are rules for one.
func benchPipelines(b *testing.B, cmd string, rules ...string) {
	user, err := acl.New("app").Change(rules)
	if err != nil {
		b.Fatal(err)
	}
	ns := oneNamespace(4)
	ns.Users = map[string]*acl.User{"app": user}
	node := startOurs(b, nil, ns)
	for _, pipeline := range []int{1, 16} {
		b.Run(strconv.Itoa(pipeline), func(b *testing.B) {
			c := dial(b, loopback{}, node.addr[NamespacePort])
			if rules != nil {
				c.do("AUTH", "app", "any")
			}
			c.do("SET", "key:000000001", string(make([]byte, 128)))
			batch := ""
			for range pipeline {
				batch += cmd
			}
			out := []byte(batch)
			c.nc.Write(out)
			n := 0
			for range pipeline {
				n += len(c.reply())
			}
			in := make([]byte, n)
			b.ReportAllocs()
			b.ResetTimer()
			for i := 0; i < b.N; i += pipeline {
				c.nc.Write(out)
				for got := 0; got < n; {
					m, err := c.nc.Read(in[got:])
					if err != nil {
						b.Fatal(err)
					}
					got += m
				}
			}
		})
	}
}

// BenchmarkRedisBenchmark compares the front end with redis-server under redis-benchmark: 50
// clients, GET and SET, pipelines of 1 and 16. It runs each five times, whatever b.N, and reports
// requests per second and the ratio.
func BenchmarkRedisBenchmark(b *testing.B) {
	ours := startOurs(b, nil, oneNamespace(4)).addr[NamespacePort]
	theirs := startRedis(b)
	for _, test := range []string{"get", "set"} {
		for _, pipeline := range []string{"1", "16"} {
			b.Run(test+"/"+pipeline, func(b *testing.B) {
				// Alternate between the two servers: on a machine with other work, adjacent runs
				// compare best.
				var a, z float64
				for range 5 {
					a += redisBenchmark(b, ours, test, pipeline) / 5
					z += redisBenchmark(b, theirs, test, pipeline) / 5
				}
				b.ReportMetric(a, "ours/s")
				b.ReportMetric(z, "redis/s")
				b.ReportMetric(a/z, "ratio")
			})
		}
	}
}

var perSecond = regexp.MustCompile(`"([0-9.]+)"`)

func redisBenchmark(b *testing.B, addr, test, pipeline string) float64 {
	host, port := splitAddr(b, addr)
	n := "30000"
	if pipeline == "16" {
		n = "200000"
	}
	out, err := exec.Command("redis-benchmark", "-h", host, "-p", port, "-t", test, "-P", pipeline, "-c", "50", "-n", n, "-r", "100000", "-d", "128", "--csv").Output()
	if err != nil {
		b.Fatal(err)
	}
	m := perSecond.FindAllStringSubmatch(string(out), -1)
	for _, f := range m {
		if v, err := strconv.ParseFloat(f[1], 64); err == nil && v > 100 {
			return v
		}
	}
	b.Fatalf("redis-benchmark said %q", out)
	return 0
}

// BenchmarkTrace measures the cost of observing a command: the check of the hooks, one reading of
// the clock and the sums. The shared counters are updated once in 16 commands.
func BenchmarkTrace(b *testing.B) {
	cl := newCluster(b, 1, nil, oneNamespace(1))
	socket, _ := net.Pipe()
	defer socket.Close()
	c := newConn(cl.nodes[0].srv, socket, NamespacePort, "default")
	c.srv.tenants.enter(&c.session, "default", false)
	c.srv.slowFrom.Store(math.MaxInt64) // on a busy machine some commands would count as slow
	args := [][]byte{[]byte("GET"), []byte("k")}
	spec := command.Lookup(args[0])
	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		if c.hooks(spec, args) != "" {
			b.Fatal("refused")
		}
		c.meter.timed(spec, args, c.replies.last(), c.replies.failed)
		if i%16 == 0 {
			c.meter.account()
		}
	}
}
