package bench

import (
	"context"
	"math"
	"strings"
)

// typeCommands each write or read one of 100,000 elements of one key. A read follows the write that fills its key.
var typeCommands = [][]string{
	{"HSET", "bench:hash", "__rand_int__", value},
	{"HGET", "bench:hash", "__rand_int__"},
	{"SADD", "bench:set", "__rand_int__"},
	{"ZADD", "bench:zset", "__rand_int__", "__rand_int__"},
	{"ZSCORE", "bench:zset", "__rand_int__"},
}

// typesSection measures commands on the elements of large collections.
func typesSection(o *Options, server *redisServer, zankv *zankvLocal) Section {
	s := Section{Name: "types", About: "elements of one large key: 1 node, 1 replica", Systems: []System{server, zankv}}
	for i, command := range typeCommands {
		sample := ".types." + strings.ToLower(command[0])
		s.Rows = append(s.Rows, Row{What: command[0] + ", 50 clients, /s", Of: "zankv1" + sample + ".rps", Over: "redis" + sample + ".rps"})
		for name, port := range map[string]func() int{"redis": server.port, "zankv1": zankv.port} {
			s.Measurements = append(s.Measurements, Measurement{Name: name + sample, Turn: turnTypes + i, Run: func(ctx context.Context) (Samples, error) {
				rps, err := commandRate(ctx, o, port(), math.MaxInt, command...)
				return Samples{name + sample + ".rps": rps}, err
			}})
		}
	}
	return s
}
