package client

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/client"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/maintnotifications"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cli/internal/failure"
)

// redisWithin bounds a Redis command. Large values are dumped and restored.
const redisWithin = 30 * time.Second

// Redis returns a client for a namespace, connected to the first node whose shared port answers.
// Its connections are bound to the namespace, so keys have no prefix. password is for nodes that
// direct.LoginsEnv has no login for. The caller must close the client.
func (c *Cluster) Redis(ctx context.Context, namespace, password string) (*redis.Client, error) {
	top, err := c.Topology(ctx, namespace)
	if err != nil {
		return nil, err
	}
	credentials, err := direct.CredentialsOf(ctx)
	if err != nil {
		return nil, err
	}
	connect := credentials.Redis(top.Cluster, namespace).On(ctx)
	dial := func(ctx context.Context, _, address string) (net.Conn, error) { return connect(ctx, address) }
	var failed []string
	for _, n := range client.Serving(top) {
		if n.Redis == "" {
			continue
		}
		login, err := direct.LoginAt(n.Redis, password)
		if err != nil {
			return nil, err
		}
		user, secret := login.Auth(namespace)
		client := redis.NewClient(&redis.Options{
			Addr: n.Redis, Username: user, Password: secret,
			Protocol: 2, DisableIdentity: true, PoolSize: 2, MaxRetries: -1, Dialer: dial,
			DialTimeout: askWithin, ReadTimeout: redisWithin, WriteTimeout: redisWithin, ContextTimeoutEnabled: true,
			MaintNotificationsConfig: &maintnotifications.Config{Mode: maintnotifications.ModeDisabled},
		})
		if err = client.Ping(ctx).Err(); err == nil {
			return client, nil
		}
		_ = client.Close()
		if strings.HasPrefix(err.Error(), "WRONGPASS") {
			action := fmt.Sprintf("give it with --password, or in %s. If the clusters have different logins, name a "+
				"file in %s with a line for each, such as: %s default PASSWORD",
				direct.PasswordEnv, direct.LoginsEnv, strings.Join(loginPorts(top), ","))
			return nil, failure.New(failure.Invalid, action,
				"namespace %s of cluster %s wants another password", namespace, top.Cluster)
		}
		failed = append(failed, fmt.Sprintf("%s: %v", n.Redis, err))
	}
	return nil, failure.New(failure.Unavailable, "check that the nodes run, and that their Redis port (12381 by "+
		"default) can be reached from here",
		"no node of cluster %s answered Redis commands: %s", top.Cluster, strings.Join(failed, "; "))
}

// loginPorts returns the addresses at which a tool logs in to a cluster.
func loginPorts(top *replaypb.TopologyResponse) (all []string) {
	for _, n := range top.Nodes {
		all = append(all, n.Grpc, n.Redis)
	}
	return slices.DeleteFunc(all, func(address string) bool { return address == "" })
}
