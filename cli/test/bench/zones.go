package bench

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cli/test/bench/keyload"
	"github.com/zankv/zankv/cli/test/processes"
	"github.com/zankv/zankv/cluster/configfile"
	"github.com/zankv/zankv/cluster/datanode/config"
)

const (
	zonesName      = "zones"
	zonesRoundTrip = 2 * time.Millisecond
	// Each zone has a network of its own, so all ports are free.
	zonePort, zoneClusterPort, zoneValkeyPort = 16379, 17000, 6379
)

// jobScript adds a job and finishes one. Like a job queue's scripts, it names the job's key only while it runs.
var jobScript = redis.NewScript(`local id = redis.call('INCR', KEYS[1])
redis.call('HSET', 'job:' .. id, 'data', ARGV[1])
redis.call('LPUSH', KEYS[2], id)
return redis.call('DEL', 'job:' .. redis.call('RPOP', KEYS[2]))`)

// zonesSection measures writers that share keys, with a replica in each of three zones.
func zonesSection(o *Options) Section {
	z := &zones{o: o}
	s := Section{
		Name: zonesName, About: "one partition against Valkey, three zones 2 ms apart, 50 clients at the leader",
		Systems: []System{z},
	}
	popular := func(pipeline int, operation string) keyload.Mix {
		m := by(durableClients, pipeline, o.coldMix(coldField, operation))
		m.Keys, m.Zipfian = o.Keys/10, true
		return m
	}
	for _, l := range []coldLoad{
		{"set", "SET of popular keys, pipeline 16", popular(16, "SET k:{k} {v}"), 1},
		{"incr", "INCR of popular keys, pipeline 100", popular(100, "INCR c:{k}"), 0.9},
		{"job", "a job queue's script", popular(1, "EVALSHA "+jobScript.Hash()+" 2 id queue {v}"), 1},
	} {
		of := z.nodes.measurement("zones."+l.name, l.mix)
		l.mix.After = "WAITAOF 1 1 0"
		over := z.valkeys.measurement("zones-valkey."+l.name, l.mix)
		s.addOnce(over, of)
		s.Rows = append(s.Rows, Row{What: l.what + ", /s", Of: of.Name + ".rps", Over: over.Name + ".rps", AtLeast: l.aim},
			Row{What: "  CPU time of all servers, µs", Of: of.Name + ".us", Over: over.Name + ".us"})
	}
	return s
}

// zoneGroup is three servers with the same data.
type zoneGroup struct {
	pids   []int
	leader func(context.Context) (*farServer, error)
}

func (g *zoneGroup) measurement(name string, m keyload.Mix) Measurement {
	return Measurement{Name: name, Turn: turnFar, Longer: m.Duration, Run: func(ctx context.Context) (Samples, error) {
		leader, err := g.leader(ctx)
		if err != nil {
			return nil, err
		}
		client := leader.client()
		defer client.Close()
		if err := jobScript.Load(ctx, client).Err(); err != nil {
			return nil, err
		}
		m.Dial = leader.end.Dial
		return loadSamples(ctx, name, m.Run, leader.redis, g.pids...)
	}}
}

// zones has a node and a Valkey in each zone.
type zones struct {
	o              *Options
	scene          *farScene
	nodes, valkeys zoneGroup
}

func (z *zones) Name() string { return "three zones, each with a node and a Valkey" }

func (z *zones) Check() error {
	return errors.Join(processes.CheckLine(), built(z.o.Zankv), (&valkeyGroup{o: z.o}).Check())
}

// Version implements System.
func (z *zones) Version(ctx context.Context) (string, error) {
	return (&valkeyGroup{o: z.o}).Version(ctx)
}

// Start implements System.
func (z *zones) Start(ctx context.Context) error {
	line, err := processes.NewMesh(3, zonesRoundTrip)
	if err != nil {
		return err
	}
	z.scene = &farScene{o: z.o, line: line, dir: filepath.Join(z.o.Dir, zonesName)}
	if err := os.Mkdir(z.scene.dir, 0o700); err != nil {
		return err
	}
	return errors.Join(within(ctx, startLimit, z.startNodes), within(ctx, startLimit, z.startValkeys))
}

// Stop implements System.
func (z *zones) Stop() {
	if z.scene != nil {
		z.scene.end()
		z.scene.line.Close()
	}
}

func serverAt(end *processes.LineEnd, port int) *farServer {
	return &farServer{end: end, redis: net.JoinHostPort(end.Address, strconv.Itoa(port))}
}

func (z *zones) startNodes(ctx context.Context) error {
	s, home := z.scene, z.scene.line.Ends[0].Address
	etcd := "http://" + home + ":2379"
	err := s.process(0, z.o.Zankv, "etcd", "--data-dir", s.dir+"/etcd", "--host", home, "--client-port", "2379").Start()
	if err != nil {
		return err
	}
	for site, end := range s.line.Ends {
		c := config.Default()
		c.EtcdAddresses, c.Allow = configfile.Addresses{etcd}, configfile.Addresses{processes.Subnet}
		c.ClusterID, c.DataDir = zonesName, filepath.Join(s.dir, end.Address)
		c.BroadcastAddr, c.LocalRaftAddr = end.Address, end.Address+":12379"
		c.NamespacePorts = map[string]int{localNamespace: zonePort}
		c.ClusterPorts = map[string]int{localNamespace: zoneClusterPort}
		text, err := json.Marshal(c)
		node := s.process(site, z.o.Zankv, "--config", c.DataDir+".json")
		if err := cmp.Or(err, os.WriteFile(c.DataDir+".json", text, 0o600), node.Start()); err != nil {
			return err
		}
		z.nodes.pids = append(z.nodes.pids, node.PID())
	}
	create := s.process(0, z.o.Zankv, "namespace", "create", "--etcd", etcd, "--cluster-id", zonesName,
		"--name", localNamespace, "--partitions", "1", "--replicas", "3", "--wait", startLimit.String())
	if err := create.Start(); err != nil {
		return err
	}
	z.nodes.leader = z.leadingNode
	return create.Wait(ctx)
}

func (z *zones) leadingNode(ctx context.Context) (leader *farServer, err error) {
	client := serverAt(z.scene.line.Ends[0], zoneClusterPort).client()
	defer client.Close()
	err = wait.Until(ctx, func(ctx context.Context) error {
		//lint:ignore SA1019 its reply has the leader first
		slots, err := client.ClusterSlots(ctx).Result()
		for _, end := range z.scene.line.Ends {
			if len(slots) > 0 && slots[0].Nodes[0].Addr == serverAt(end, zoneClusterPort).redis {
				leader = serverAt(end, zonePort)
				return nil
			}
		}
		return cmp.Or(err, errors.New("no node leads"))
	})
	return leader, err
}

func (z *zones) startValkeys(ctx context.Context) error {
	s := z.scene
	primary := serverAt(s.line.Ends[0], zoneValkeyPort)
	for site, end := range s.line.Ends {
		dir, err := os.MkdirTemp(s.dir, "valkey-")
		args := append([]string{"--bind", end.Address, "--protected-mode", "no", "--dir", dir, "--save", "",
			"--repl-diskless-sync-delay", "0"}, syncEachWrite...)
		if site > 0 {
			args = append(args, "--replicaof", primary.end.Address, strconv.Itoa(zoneValkeyPort))
		}
		server := s.process(site, z.o.valkey("server"), args...)
		if err := cmp.Or(err, server.StartUntil(ctx, "Ready to accept connections")); err != nil {
			return err
		}
		z.valkeys.pids = append(z.valkeys.pids, server.PID())
	}
	z.valkeys.leader = func(context.Context) (*farServer, error) { return primary, nil }
	return awaitReplicas(ctx, primary.client(), len(s.line.Ends)-1)
}
