package bench

import (
	"context"
	"fmt"
	"math"

	"github.com/redis/go-redis/v9"
)

const (
	benchStream = "bench:stream"
	benchGroup  = "workers"
)

// streamsSection measures one stream that 50 clients write and then read as a consumer group.
func streamsSection(o *Options, server *redisServer, zankv *zankvLocal) Section {
	s := Section{
		Name: "streams", About: "streams: 1 node, 1 replica", Needs: []string{"redis"}, Systems: []System{zankv},
		Rows: []Row{
			{What: "XADD, 50 clients, /s", Of: "zankv1.streams.add.rps", Over: "redis.streams.add.rps", AtLeast: 0.5},
			{What: "XREADGROUP COUNT 1, 50 clients, /s", Of: "zankv1.streams.read.rps", Over: "redis.streams.read.rps", AtLeast: 0.4},
		},
	}
	for name, port := range map[string]func() int{"redis": server.port, "zankv1": zankv.port} {
		s.Measurements = append(s.Measurements, Measurement{Name: name + ".streams", Turn: turnStreams, Run: func(ctx context.Context) (Samples, error) {
			add, read, err := runStreams(ctx, o, port())
			return Samples{name + ".streams.add.rps": add, name + ".streams.read.rps": read}, err
		}})
	}
	return s
}

// runStreams returns the entries added and the entries delivered per second.
func runStreams(ctx context.Context, o *Options, port int) (add, read float64, err error) {
	client := redis.NewClient(&redis.Options{Addr: fmt.Sprintf("127.0.0.1:%d", port)})
	defer client.Close()
	if err := client.Del(ctx, benchStream).Err(); err != nil {
		return 0, 0, err
	}
	if add, err = commandRate(ctx, o, port, math.MaxInt, "XADD", benchStream, "*", "field", value); err != nil {
		return 0, 0, err
	}
	if err := client.XGroupCreate(ctx, benchStream, benchGroup, "0").Err(); err != nil {
		return 0, 0, err
	}
	entries, err := client.XLen(ctx, benchStream).Result()
	if err != nil {
		return 0, 0, err
	}
	read, err = commandRate(ctx, o, port, int(entries), "XREADGROUP", "GROUP", benchGroup, "anna", "COUNT", "1", "STREAMS", benchStream, ">")
	return add, read, err
}
