package etcdmeta

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
)

// reconnectSoon bounds the pause between two attempts to connect. gRPC's own grows to two minutes, and
// a process would miss its lease and its election long after an outage has ended.
func reconnectSoon() grpc.DialOption {
	pauses := backoff.DefaultConfig
	pauses.MaxDelay = 2 * time.Second
	return grpc.WithConnectParams(grpc.ConnectParams{Backoff: pauses, MinConnectTimeout: 20 * time.Second})
}

func clientConfig(o *Options) (*clientv3.Config, error) {
	c := &clientv3.Config{
		Endpoints:            o.Endpoints,
		DialKeepAliveTime:    5 * time.Second,
		DialKeepAliveTimeout: 5 * time.Second,
		DialOptions:          []grpc.DialOption{grpc.WithNoProxy(), reconnectSoon()}, // see cdc/base/direct
		Logger:               zap.NewNop(),                                           // this package logs everything that concerns operators
	}
	var err error
	if strings.HasPrefix(o.Endpoints[0], "https://") {
		if c.TLS, err = o.Access.TLS(); err != nil {
			return nil, err
		}
	}
	if c.Username = o.Access.User; c.Username != "" {
		c.DialTimeout = o.RequestTimeout // bounds the request for a token
		_, err = o.Access.Password()     // report a missing password at once
	}
	return c, err
}

// connect creates the client for an etcd user. etcd's library first requests a token, and fails if
// it gets none. So connect retries until it succeeds, and reads the password again each time.
func (s *Store) connect(config *clientv3.Config) {
	trouble := ""
	for s.ctx.Err() == nil {
		var err error
		if config.Password, err = s.opts.Access.Password(); err == nil {
			if err = s.dial(config); err == nil {
				return
			}
		}
		err = fmt.Errorf("log in to etcd as %s: %w", config.Username, s.explain(err))
		s.refusal.Store(&err)
		if err.Error() != trouble && s.ctx.Err() == nil {
			trouble = err.Error()
			s.log.Warn("no connection to etcd yet; retrying", "err", err)
		}
		select {
		case <-s.ctx.Done():
		case <-time.After(retryEvery):
		}
	}
}

func (s *Store) dial(config *clientv3.Config) error {
	config.Context = clientv3.WithRequireLeader(s.ctx) // for the login
	client, err := clientv3.New(*config)
	if err != nil {
		return err
	}
	s.client = client
	close(s.connected)
	s.wg.Go(func() { s.endpoints.watch(s.ctx, client, s.log) })
	return nil
}

// etcd returns the client. It waits until there is one or ctx ends.
func (s *Store) etcd(ctx context.Context) (*clientv3.Client, error) {
	select {
	case <-s.connected:
		return s.client, nil
	case <-ctx.Done():
	}
	err := ctx.Err()
	if refusal := s.refusal.Load(); refusal != nil {
		err = *refusal
	}
	return nil, s.unavailable("connect", err)
}

// Refused sends etcd one request. If etcd refuses this process, because of the user, the password
// or a certificate, Refused returns the reason. It returns nil if etcd answers, and also if etcd
// can't be reached, which is worth waiting for. It is for commands, whose user can correct the
// mistake at once.
func (s *Store) Refused(ctx context.Context) error {
	_, err := s.get(ctx, s.keys.clusterMeta())
	if err = s.explain(err); errors.Is(err, errHandshake) {
		return err
	}
	var coded rpctypes.EtcdError
	if errors.As(err, &coded) {
		switch coded.Code() {
		case codes.InvalidArgument, codes.PermissionDenied, codes.Unauthenticated, codes.FailedPrecondition:
			return err
		}
	}
	return nil
}

var errHandshake = errors.New("etcd and this process don't accept each other's TLS certificates")

// explain adds the TLS problem to a timeout error if there is one, because etcd's library hides it.
func (s *Store) explain(err error) error {
	if !errors.Is(err, context.DeadlineExceeded) && !errors.Is(err, errAway) || s.tls == nil || s.ctx.Err() != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(s.ctx, s.opts.RequestTimeout)
	defer cancel()
	for _, endpoint := range s.opts.Endpoints {
		if why := handshake(ctx, strings.TrimPrefix(endpoint, "https://"), s.tls); why != nil {
			return fmt.Errorf("%w: %s: %w", errHandshake, endpoint, why)
		}
	}
	return err
}

// handshake returns the error of a TLS handshake. It returns nil if the handshake succeeds or the
// address doesn't answer.
func handshake(ctx context.Context, address string, config *tls.Config) error {
	plain, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return nil
	}
	defer plain.Close()
	config = config.Clone()
	config.NextProtos = []string{"h2"}
	config.ServerName, _, _ = net.SplitHostPort(address)
	conn := tls.Client(plain, config)
	if err := conn.HandshakeContext(ctx); err != nil {
		if ctx.Err() != nil {
			return nil
		}
		return err
	}
	// A server reports a refused client certificate only after the handshake. If it accepts the
	// certificate, it starts to speak HTTP/2.
	deadline, _ := ctx.Deadline()
	_ = conn.SetReadDeadline(deadline)
	_, err = conn.Read(make([]byte, 1))
	var alert tls.AlertError
	if errors.As(err, &alert) || err != nil && strings.Contains(err.Error(), "tls: ") {
		return err
	}
	return nil
}
