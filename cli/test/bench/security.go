package bench

import (
	"context"
	"path/filepath"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cli/test/processes"
)

const (
	benchUser     = "bench"
	benchPassword = "bench-password"
)

// securitySection compares throughput in clear text with throughput under required TLS, and as an
// ACL user with key patterns. It starts two new clusters and fills them with the same data.
func securitySection(o *Options) Section {
	plain, secured := newZankvLocal(o, "cleartext", 3, 3), newZankvLocal(o, "tls", 3, 3)
	ca := filepath.Join(o.Dir, secured.name, "tls", "ca.crt")
	secured.flags, secured.direct.flags = []string{"--tls"}, []string{"--tls", "--cacert", ca}
	var credentials *direct.Credentials // the cluster makes its authority when it starts
	leaders := secured.direct.targets
	secured.direct.targets = func(ctx context.Context) ([]target, error) { return leaders(credentials.Context(ctx)) }
	user := &redisRoute{
		o: o, name: "user", rate: map[load]float64{}, alive: plain.direct.alive, targets: plain.direct.targets,
		flags: []string{"--user", benchUser, "-a", benchPassword},
	}
	s := Section{
		Name: "security", About: "3 nodes, 3 replicas: required TLS, and an ACL user with key patterns",
		Systems: []System{plain, secured},
		Prepare: func(ctx context.Context) (err error) {
			if credentials, err = (direct.Settings{CA: ca}).Load(); err != nil {
				return err
			}
			if err := plain.direct.fill(ctx); err != nil {
				return err
			}
			if err := secured.direct.fill(credentials.Context(ctx)); err != nil {
				return err
			}
			return addUser(ctx, plain)
		},
	}
	for _, l := range []load{{"SET", 50, 1}, {"SET", 50, 16}, {"GET", 50, 1}, {"GET", 50, 16}} {
		s.Measurements = append(s.Measurements,
			secured.direct.measurement(l), plain.direct.measurement(l), user.measurement(l))
		rps := "." + l.String() + ".rps"
		s.Rows = append(s.Rows,
			Row{What: what(l) + ", TLS / clear text", Of: secured.name + rps, Over: plain.name + rps, AtLeast: 0.8},
			Row{What: what(l) + ", user / default user", Of: user.name + rps, Over: plain.name + rps, AtLeast: 0.95})
	}
	return s
}

// addUser creates a user whose last pattern matches the benchmark's keys, and waits until all nodes know it.
func addUser(ctx context.Context, z *zankvLocal) error {
	client := redis.NewClient(&redis.Options{Addr: z.addr()})
	defer client.Close()
	err := client.Do(ctx, "ACL", "SETUSER", benchUser, "on", ">"+benchPassword, "+@all",
		"~orders:*", "%R~reports:*:daily", "~sessions:[a-f]*", "~key:*").Err()
	for i := 0; i < z.nodes && err == nil; i++ {
		address := z.p.Addr(processes.ClusterPort, i)
		node := redis.NewClient(&redis.Options{Addr: address, Username: benchUser, Password: benchPassword})
		err = within(ctx, startLimit, func(ctx context.Context) error {
			return wait.Until(ctx, func(ctx context.Context) error { return node.Ping(ctx).Err() })
		})
		_ = node.Close()
	}
	return err
}
