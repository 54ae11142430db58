package bench

import (
	"context"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit/freeport"
	"github.com/zankv/zankv/cli/test/bench/etcdload"
	"github.com/zankv/zankv/cli/test/processes"
)

// EtcdMemberCommand is the command that runs this program as an etcd member; see etcdload.Serve for
// its arguments.
const EtcdMemberCommand = "etcd-member"

// etcdCluster is an etcd cluster of three members, each in its own process.
type etcdCluster struct {
	o       *Options
	members []*processes.Process
	client  *etcdload.Load
}

const etcdMembers = 3

func (e *etcdCluster) Name() string { return "etcd, 3 members" }

// Check always succeeds, because the members are this program.
func (e *etcdCluster) Check() error { return nil }

func (e *etcdCluster) Version(context.Context) (string, error) { return etcdload.Version, nil }

func (e *etcdCluster) Start(ctx context.Context) error {
	base, err := freeport.Range(2 * etcdMembers)
	if err != nil {
		return err
	}
	var cluster, endpoints []string
	for i := range etcdMembers {
		endpoints = append(endpoints, fmt.Sprintf("http://127.0.0.1:%d", base+2*i))
		cluster = append(cluster, fmt.Sprintf("m%d=http://127.0.0.1:%d", i, base+2*i+1))
	}
	if err := e.startMembers(ctx, endpoints, strings.Join(cluster, ",")); err != nil {
		return err
	}
	// This bounds the election and the filling. A busy machine does a thousand puts per second.
	wait, cancel := context.WithTimeout(ctx, 5*time.Minute)
	defer cancel()
	e.client, err = etcdload.Open(wait, endpoints, min(e.o.Keys, 100_000), value)
	if err != nil {
		return fmt.Errorf("%w%s", err, e.words())
	}
	return nil
}

// startMembers starts all members before it waits, because none is ready before two run.
func (e *etcdCluster) startMembers(ctx context.Context, endpoints []string, cluster string) error {
	for i, endpoint := range endpoints {
		name := "m" + strconv.Itoa(i)
		dir := filepath.Join(e.o.Dir, "etcd-"+name)
		p := e.o.newProcess("etcd member "+name, e.o.Self, EtcdMemberCommand, name, dir, endpoint, cluster)
		if err := p.Start(); err != nil {
			return err
		}
		e.members = append(e.members, p)
	}
	ctx, cancel := context.WithTimeout(ctx, startLimit)
	defer cancel()
	for _, p := range e.members {
		if err := p.AwaitOutput(ctx, etcdload.Ready); err != nil {
			return err
		}
	}
	return nil
}

func (e *etcdCluster) words() string {
	for _, p := range e.members {
		if err := p.Alive(); err != nil {
			return "\n" + err.Error()
		}
	}
	return ""
}

func (e *etcdCluster) Stop() {
	if e.client != nil {
		e.client.Close()
	}
	for _, p := range e.members {
		stopProcess(p)
	}
}

const etcdClients = 50

func (e *etcdCluster) measurements() []Measurement {
	one := func(name string, op etcdload.Op, beside load) Measurement {
		return Measurement{Name: name, Turn: turnOf(beside), Run: func(ctx context.Context) (Samples, error) {
			rps, err := e.client.Run(ctx, op, etcdClients, e.o.Each)
			if err != nil {
				return nil, fmt.Errorf("%w%s", err, e.words())
			}
			return Samples{name + ".rps": rps}, nil
		}}
	}
	return []Measurement{
		one("etcd.put.c50", etcdload.Put, load{"SET", etcdClients, 1}),
		one("etcd.get.c50", etcdload.Get, load{"GET", etcdClients, 1}),
	}
}
