package bench

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"path/filepath"
)

const farWaysName = "link-far-ways"

// farWaysSection measures the other kinds of links across a long line, against the same without a delay.
func farWaysSection(f *farLine, broker *kafkaBroker) Section {
	s := Section{
		Name: farWaysName, About: "the other links with 100 ms of round trip between the sites, one partition",
		Systems: []System{f, broker},
	}
	for _, size := range valueSizes {
		for _, way := range []struct {
			name, near, what string
			link             farLink
			atLeast          float64
		}{
			{"changefeed", "changefeed", "a zankv:// changefeed", farLink{way: changefeedWay}, 0.85},
			{"learner", "learner", "a learner", farLink{way: learnerWay}, 0.85},
			{"kafka", "kafka", "a broker at the target", farLink{way: kafkaWay(broker)}, 0.7},
			{"kafkasource", "kafka", "a broker at the source", farLink{way: kafkaWay(broker), sourceSite: 1}, 0.7},
		} {
			near := fmt.Sprintf("wayfar.%d.%s.near", size, way.near)
			far := fmt.Sprintf("wayfar.%d.%s.far", size, way.name)
			s.addOnce(f.measurement(near, size, nearLine, way.link.play),
				f.measurement(far, size, longLine, way.link.play))
			for _, phase := range [][2]string{{"catching up", ".catchup.rps"}, {"first sync", ".first.rps"}} {
				s.Rows = append(s.Rows, Row{
					What: fmt.Sprintf("%d B: %s, %s / no delay, /s", size, phase[0], way.what),
					Of:   far + phase[1], Over: near + phase[1], AtLeast: way.atLeast,
				})
			}
		}
	}
	return s
}

// changefeed runs zankv-cdc changefeed beside a cluster, for its changefeed "far".
func (s *farScene) changefeed(ctx context.Context, c *farServer, step string, flags ...string) error {
	args := append([]string{"changefeed", step, "--nodes", c.grpc, "-c", "far"}, flags...)
	_, _, err := s.process(c.site, s.o.ZankvCDC, args...).Measure(ctx)
	return err
}

func changefeedWay(ctx context.Context, s *farScene, source, target *farServer) (*farCarrier, error) {
	return &farCarrier{
		pause:  func() error { return s.changefeed(ctx, source, "pause") },
		resume: func() error { return s.changefeed(ctx, source, "resume") },
	}, s.changefeed(ctx, source, "create", "--sink-uri", "zankv://"+target.grpc)
}

func learnerWay(ctx context.Context, s *farScene, source, target *farServer) (*farCarrier, error) {
	const role = "role_log_syncer"
	host, path := source.end.Address, filepath.Join(s.dir, "learner.json")
	config, err := json.Marshal(map[string]any{ // each site has its own network, so fixed ports are free
		"cluster_id": source.id, "etcd_cluster_addresses": "http://" + source.etcd, "broadcast_address": host,
		"data_dir":       filepath.Join(s.dir, "learner"),
		"redis_api_port": 4381, "http_api_port": 4380, "grpc_api_port": 4382,
		"local_raft_addr": net.JoinHostPort(host, "4379"), "learner_role": role, "remote_sync_cluster": target.grpc,
	})
	if err != nil {
		return nil, err
	}
	driver := s.process(source.site, filepath.Join(filepath.Dir(s.o.Zankv), "placedriver"), "--cluster-id", source.id,
		"--cluster-leadership-addresses", source.etcd, "--http-address", net.JoinHostPort(host, "4011"),
		"--learner-role", role)
	if err := cmp.Or(os.WriteFile(path, config, 0o600), driver.Start()); err != nil {
		return nil, err
	}
	return startCarrier(ctx, s.process(source.site, s.o.Zankv, "--config", path))
}

// kafkaWay runs the producer at the source's site, and the consumer at the target's. Pausing the producer makes a
// backlog go the whole way.
func kafkaWay(broker *kafkaBroker) farWay {
	return func(ctx context.Context, s *farScene, source, target *farServer) (*farCarrier, error) {
		topic := fmt.Sprintf("kafka://%s/%s", broker.k.Addr(), s.name)
		if err := s.syncer(target.site, topic, target.grpc).Start(); err != nil {
			return nil, err
		}
		return startCarrier(ctx, s.syncer(source.site, source.grpc, topic))
	}
}
