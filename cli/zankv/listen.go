package main

import (
	"cmp"
	"errors"
	"net"
	"strconv"
	"sync"

	"github.com/zankv/zankv/cluster/datanode"
	"github.com/zankv/zankv/cluster/datanode/config"
)

// listen opens all of the node's ports. If one can't be opened, it closes the others.
func listen(conf *config.Config) (l datanode.Listeners, err error) {
	var open []net.Listener
	keep := func(ln net.Listener, failed error) net.Listener {
		if err = cmp.Or(err, failed); failed == nil {
			open = append(open, ln)
		}
		return ln
	}
	bound := func(key string, port int) net.Listener { return keep(listenOn(conf.Bind.Of(key), port)) }
	byNamespace := func(key string, ports map[string]int) map[string]net.Listener {
		m := make(map[string]net.Listener)
		for ns, port := range ports {
			if port != 0 {
				m[ns] = bound(key, port)
			}
		}
		return m
	}
	l.Redis = bound("redis_api_port", conf.RedisPort)
	l.HTTP = bound("http_api_port", conf.HTTPPort)
	l.GRPC = bound("grpc_api_port", conf.GRPCPort)
	l.Raft = keep(net.Listen("tcp", conf.RaftListen()))
	l.Namespace, l.Cluster = byNamespace("namespace_ports", conf.NamespacePorts), byNamespace("cluster_ports", conf.ClusterPorts)
	l.Sentinel = byNamespace("sentinel_ports", conf.SentinelPorts)
	if err != nil {
		for _, ln := range open {
			err = errors.Join(err, ln.Close())
		}
	}
	return l, err
}

// listenOn opens one port at each of some addresses.
func listenOn(addresses []string, port int) (net.Listener, error) {
	var all []net.Listener
	for _, address := range addresses {
		ln, err := net.Listen("tcp", net.JoinHostPort(address, strconv.Itoa(port)))
		if err != nil {
			for _, ln := range all {
				err = errors.Join(err, ln.Close())
			}
			return nil, err
		}
		all = append(all, ln)
	}
	if len(all) == 1 {
		return all[0], nil
	}
	return join(all), nil
}

// joined accepts the connections of several listeners. Its address is the first one's.
type joined struct {
	net.Listener
	accepted chan accepted
	closed   chan struct{}
	close    func() error
}

type accepted struct {
	conn net.Conn
	err  error
}

func join(all []net.Listener) net.Listener {
	j := &joined{Listener: all[0], accepted: make(chan accepted), closed: make(chan struct{})}
	j.close = sync.OnceValue(func() (err error) {
		close(j.closed)
		for _, ln := range all {
			err = errors.Join(err, ln.Close())
		}
		return err
	})
	for _, ln := range all {
		go j.accept(ln)
	}
	return j
}

func (j *joined) accept(ln net.Listener) {
	for {
		conn, err := ln.Accept()
		select {
		case j.accepted <- accepted{conn, err}:
		case <-j.closed:
			if err == nil {
				_ = conn.Close()
			}
			return
		}
	}
}

// Accept implements net.Listener.
func (j *joined) Accept() (net.Conn, error) {
	select {
	case a := <-j.accepted:
		return a.conn, a.err
	case <-j.closed:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (j *joined) Close() error { return j.close() }
