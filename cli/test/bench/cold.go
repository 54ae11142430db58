package bench

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cli/test/bench/keyload"
)

const (
	coldName, fastName = "slow-disk", "fast-disk"
	turnCold           = 141
	// A string is as large as a record of ten fields, which is YCSB's.
	coldString, coldField = 1000, 100

	getString, setString = "GET s:{k}", "SET s:{k} {v}"
	getRecord, setField  = "HGETALL u:{k}", "HSET u:{k} f{d} {v}"
	setRecord            = "HSET u:{k} f0 {v} f1 {v} f2 {v} f3 {v} f4 {v} f5 {v} f6 {v} f7 {v} f8 {v} f9 {v}"
)

var updateScript = redis.NewScript(
	`local old = redis.call('HGET', KEYS[1], 'f0'); redis.call('HSET', KEYS[1], 'f9', ARGV[1]); return #old`)

// coldSections measure one partition with twenty times more data than caches, mostly at 1 ms a read.
func coldSections(o *Options) []Section {
	return []Section{
		fastComparison(o), coldComparison(o), coldNeighbours(o), coldStandbySection(o), coldSizesSection(o),
	}
}

func (s *coldStore) fillUsual(ctx context.Context) error {
	client := redis.NewClient(&redis.Options{Addr: s.serving().addr, Protocol: 2})
	defer client.Close()
	return errors.Join(updateScript.Load(ctx, client).Err(),
		s.fill(ctx, s.o.coldMix(coldField, setRecord), s.o.coldMix(coldString, setString)))
}

// coldLoad is a row of a comparison on the slow disk.
type coldLoad struct {
	name, what string
	mix        keyload.Mix
	aim        float64
}

func (o *Options) ycsb(readsPerUpdate int) keyload.Mix {
	m := o.coldMix(coldField, append(slices.Repeat([]string{getRecord}, readsPerUpdate), setField)...)
	m.Zipfian = true
	return m
}

func (o *Options) wideRead() keyload.Mix {
	return by(1, 1, o.coldMix(0, "MGET"+strings.Repeat(" s:{r}", 100)))
}

// fastComparison measures disks on which CPU time decides.
func fastComparison(o *Options) Section {
	all := Section{Name: fastName, About: "one node against Kvrocks, caches of a twentieth of the data, 50 clients"}
	var parts []Section
	for _, read := range []time.Duration{0, 100 * time.Microsecond} {
		name, at := fmt.Sprint("fast", read.Microseconds()), fmt.Sprintf("+%d µs a read: ", read.Microseconds())
		ours, theirs := newColdNode(o, name), newColdKvrocks(o, "kvrocks-"+name)
		ours.read, theirs.read = read, read
		parts = append(parts, compareCold(ours, theirs, []coldLoad{
			{"get", at + "GET", o.coldMix(0, getString), 1.1},
			{"mget", at + "MGET of 100, 1 client", o.wideRead(), 1.2},
			{"hgetall", at + "HGETALL", o.coldMix(0, getRecord), 1.2},
			{"set", at + "SET", o.coldMix(coldString, setString), 0.8},
			{"field", at + "HSET of a field", o.coldMix(coldField, setField), 1},
			{"record", at + "HSET of a record", o.coldMix(coldField, setRecord), 1},
			{"ycsb-a", at + "YCSB A", o.ycsb(1), 0},
			{"ycsb-b", at + "YCSB B", o.ycsb(19), 1.5},
		}))
	}
	return all.with(parts...)
}

func coldComparison(o *Options) Section {
	s := compareCold(newColdNode(o, "cold"), newColdKvrocks(o, "kvrocks-cold"), []coldLoad{
		{"get", "GET", o.coldMix(0, getString), 2},
		{"mget", "MGET of 100, 1 client", o.wideRead(), 8},
		{"pipeline", "GET, 1 client, pipeline 100", by(1, 100, o.coldMix(0, getString)), 8},
		{"hgetall", "HGETALL", o.coldMix(0, getRecord), 2},
		{"set", "SET", o.coldMix(coldString, setString), 0},
		{"field", "HSET of a field", o.coldMix(coldField, setField), 1},
		{"record", "HSET of a record", o.coldMix(coldField, setRecord), 1},
		{"multi", "MULTI with HSET and EXPIRE", o.coldMix(coldField, "MULTI;"+setField+";EXPIRE u:{k} 999999;EXEC"), 5},
		{"script", "script with HGET and HSET", o.coldMix(coldField, "EVALSHA "+updateScript.Hash()+" 1 u:{k} {v}"), 5},
		{"ycsb-a", "YCSB A: half reads", o.ycsb(1), 0},
		{"ycsb-b", "YCSB B: 95 % reads", o.ycsb(19), 1.5},
	})
	s.Name, s.About = coldName, "one node against Kvrocks, caches of a twentieth of the data, 1 ms a read, 50 clients"
	s.Rows = append(s.Rows, Row{What: "SET / our GET", Of: "cold.set.rps", Over: "cold.get.rps", AtLeast: 0.6})
	return s
}

func compareCold(ours, theirs *coldStore, loads []coldLoad) Section {
	s := Section{
		Systems: []System{ours, theirs},
		Prepare: func(ctx context.Context) error { return errors.Join(ours.fillUsual(ctx), theirs.fillUsual(ctx)) },
	}
	s.compareColdLoads(ours, theirs, loads)
	return s
}

func (s *Section) compareColdLoads(ours, theirs *coldStore, loads []coldLoad) {
	for _, l := range loads {
		of, over := ours.load(l.name, l.mix), theirs.load(l.name, l.mix)
		s.addOnce(over, of)
		s.Rows = append(s.Rows,
			Row{What: l.what + ", /s", Of: of.Name + ".rps", Over: over.Name + ".rps", AtLeast: l.aim},
			Row{What: "  CPU time, µs", Of: of.Name + ".us", Over: over.Name + ".us"})
		if ours.read > 0 {
			s.Rows = append(s.Rows, Row{What: "  disk reads for each", Of: of.Name + ".reads", Over: over.Name + ".reads"})
		}
	}
}

// coldSizesSection counts the disk's reads while a partition grows.
func coldSizesSection(o *Options) Section {
	store := newColdNode(o, "cold-sizes")
	s := Section{
		Name: coldName + "-sizes", About: "disk reads for a GET while one partition grows", Systems: []System{store},
	}
	const parts = 10
	measured, samples := []int{1, 4, parts}, Samples{}
	// A count hardly varies, and a fill takes minutes. So all rounds report the same one.
	s.Prepare = func(ctx context.Context) error {
		set, get := o.coldMix(coldString), o.coldMix(0)
		set.Keys, get.Keys = o.Keys*16/parts, o.Keys*16/parts
		for part := 1; part <= parts; part++ {
			set.Operations = []string{fmt.Sprintf("SET %d:{k} {v}", part)}
			get.Operations = append(get.Operations, fmt.Sprintf("GET %d:{k}", part))
			if err := store.fill(ctx, set); err != nil {
				return err
			}
			if slices.Contains(measured, part) {
				taken, err := store.run(ctx, get)
				sizes, sized := (&largeStore{server: store}).sizes().Run(ctx)
				if err := errors.Join(err, sized); err != nil {
					return err
				}
				samples[fmt.Sprint(part, ".reads")], samples[fmt.Sprint(part, ".mib")] = taken["reads"], sizes[".tables"]
			}
		}
		return nil
	}
	m := store.measurement("get", func(context.Context) (Samples, error) { return samples, nil })
	s.addOnce(m)
	for _, part := range measured {
		s.Rows = append(s.Rows, Row{What: "table files, MiB", Of: fmt.Sprint(m.Name, ".", part, ".mib")},
			Row{What: "  disk reads for a GET", Of: fmt.Sprint(m.Name, ".", part, ".reads"), AtMost: 1.2})
	}
	return s
}
