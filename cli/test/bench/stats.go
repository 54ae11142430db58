package bench

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cli/test/processes"
	"github.com/zankv/zankv/cluster/nodeapi"
)

const turnStats = 140

// statsSection measures what the tracking of hot keys and large collections costs writers, and how
// long a node takes to count its tables.
func statsSection(o *Options, zankv *zankvLocal) Section {
	s := Section{
		Name: "stats", About: "statistics: 1 node, 1 replica, 50 clients, pipeline 16",
		Systems: []System{zankv}, Prepare: zankv.direct.fill,
		Rows: []Row{
			{What: "SET, /topn on / off", Of: "stats.set.on.rps", Over: "stats.set.off.rps", AtLeast: 0.95},
			{What: "HSET, /topn on / off", Of: "stats.hset.on.rps", Over: "stats.hset.off.rps", AtLeast: 0.95},
			{What: "/tablestats counts a table, keys/s", Of: "stats.table.rps"},
		},
	}
	pipelined := load{"SET", 50, 16}
	set := func(ctx context.Context) (float64, error) {
		n, err := zankv.direct.requests(ctx, pipelined, o.Each/2)
		if err != nil {
			return 0, err
		}
		rps, _, err := zankv.direct.run(ctx, pipelined, n)
		return rps, err
	}
	hashes := &redisRoute{o: o}
	hset := func(ctx context.Context) (float64, error) {
		// Both numbers are drawn separately, so a hash grows to 1000 fields.
		into := target{port: zankv.port(), key: "stats:__rand_int__"}
		r, err := hashes.runOne(ctx, load{"HSET", 50, 16}, into, 1000, int(30_000*o.Each.Seconds()))
		return r.rps, err
	}
	s.Measurements = []Measurement{
		zankv.onAndOff("stats.set", set), zankv.onAndOff("stats.hset", hset),
		{Name: "stats.table", Turn: turnStats, Run: zankv.countTable},
	}
	return s
}

// onAndOff measures a load with and without /topn. The order of the runs cancels a steady drift of the
// machine's speed. The first run isn't counted, and the last one leaves /topn on.
func (z *zankvLocal) onAndOff(name string, rate func(context.Context) (float64, error)) Measurement {
	return Measurement{Name: name, Turn: turnStats, Run: func(ctx context.Context) (Samples, error) {
		if _, err := rate(ctx); err != nil {
			return nil, err
		}
		samples := Samples{}
		runs := []string{"on", "off", "off", "on", "on", "off", "off", "on"}
		for _, run := range runs {
			if err := z.switchTopN(ctx, map[string]string{"on": "enable", "off": "disable"}[run]); err != nil {
				return nil, err
			}
			rps, err := rate(ctx)
			if err != nil {
				return nil, err
			}
			samples[name+"."+run+".rps"] += rps / float64(len(runs)/2)
		}
		return samples, nil
	}}
}

func (z *zankvLocal) switchTopN(ctx context.Context, verb string) error {
	api := nodeapi.Client{HTTP: direct.HTTP(1, nil)}
	defer api.HTTP.CloseIdleConnections()
	a, err := api.Do(ctx, nodeapi.Request{
		Method: http.MethodPost, Address: z.p.Addr(processes.HTTPPort, 0),
		Target: "/topn/" + verb + "/" + localNamespace,
	})
	if err == nil && a.StatusCode != http.StatusOK {
		err = fmt.Errorf("POST %s: %s", a.Request.URL, a.Status)
	}
	return err
}

// countTable has the node count the keys that Prepare has written.
func (z *zankvLocal) countTable(ctx context.Context) (Samples, error) {
	var answer struct {
		Tables map[string]struct {
			Keys  int  `json:"key_num"`
			Exact bool `json:"key_num_exact"`
		} `json:"table_stats"`
	}
	began := time.Now()
	err := processes.GetJSON(ctx, z.p.Addr(processes.HTTPPort, 0), "/tablestats?table=key&timeout=60s", &answer)
	if err != nil {
		return nil, err
	}
	table, written := answer.Tables[localNamespace], z.partitions*z.direct.keys(z.partitions)
	if !table.Exact || table.Keys < written {
		return nil, fmt.Errorf("/tablestats: got %+v, want at least %d keys, exactly counted", table, written)
	}
	return Samples{"stats.table.rps": float64(table.Keys) / time.Since(began).Seconds()}, nil
}
