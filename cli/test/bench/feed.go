package bench

import "context"

// feedSection measures the feed on two clusters. On one under load it measures what tails cost the
// writers. On the other it measures how fast a log is read. That log has only events with one small
// mutation each, because each partition has one client, which waits for each answer.
func feedSection(o *Options, loaded *zankvLocal) Section {
	small := newZankvLocal(o, "zankvlog", 3, 3)
	small.tailed = true
	cost := &feedCost{o: o, z: loaded}
	return Section{
		Name: "feed", About: "change events: cost to writers, catch-up",
		Systems: []System{loaded, small},
		Prepare: func(ctx context.Context) error { return writeSmallEvents(ctx, o, small) },
		Measurements: []Measurement{
			{Name: "feed.cost", Turn: turnFeed, Run: cost.run},
			{Name: "feed.small", Turn: turnFeed, Run: func(ctx context.Context) (Samples, error) {
				return readSamples(ctx, o, small, "feed.small")
			}},
			{Name: "feed.print", Turn: turnFeed, Run: func(ctx context.Context) (Samples, error) {
				return printSamples(ctx, o, small)
			}},
			{Name: "feed.loaded", Turn: turnFeed, Run: func(ctx context.Context) (Samples, error) {
				return readSamples(ctx, o, loaded, "feed.loaded")
			}},
		},
		Rows: []Row{
			{What: "SET, 50 clients, with a reader per partition / without, /s", Of: "feed.cost.reader.rps", Over: "feed.cost.none.rps", AtLeast: 0.95},
			{What: "SET, 50 clients, with a zankv-cdc tail per partition / without, /s", Of: "feed.cost.tail.rps", Over: "feed.cost.none.rps", AtLeast: 0.95},
			{What: "catch-up by the client, one SET per event, events/s", Of: "feed.small.events", AtLeast: 300_000},
			{What: "catch-up by zankv-cdc tail, JSON, one SET per event, events/s", Of: "feed.print.events"},
			{What: "catch-up by the client, as 50 clients wrote it, mutations/s", Of: "feed.loaded.mutations"},
			{What: "catch-up by the client, as 50 clients wrote it, events/s", Of: "feed.loaded.events"},
		},
	}
}

// smallEventsTime is the time for writing small events, in multiples of Options.Each. With a short
// log, connecting would take most of the time.
const smallEventsTime = 15

// writeSmallEvents writes for a while with one client per partition. Commands get into one event
// only if they wait in a partition's queue together.
func writeSmallEvents(ctx context.Context, o *Options, z *zankvLocal) error {
	one := load{"SET", localPartitions, 1}
	n, err := z.direct.requests(ctx, one, smallEventsTime*o.Each)
	if err != nil {
		return err
	}
	rps, _, err := z.direct.run(ctx, one, n)
	if err != nil {
		return err
	}
	o.say("small events: %s, written at %s/s", number(float64(n)), number(rps))
	return nil
}

// costPairs is how often a round goes through all ways of watching, forwards and backwards.
const costPairs = 2

// feedCost measures writers with and without readers of the feed.
type feedCost struct {
	o     *Options
	z     *zankvLocal
	marks int
}

// run compares writers without a watcher with writers whose feed is read by the client or printed
// by a tail. It takes short slices in turns, forwards and backwards, so that a machine or a store
// that slows down favours none.
func (f *feedCost) run(ctx context.Context) (Samples, error) {
	all := map[string]writing{}
	for range costPairs {
		for _, how := range []string{"none", "reader", "tail", "tail", "reader", "none"} {
			w, err := f.slice(ctx, how)
			if err != nil {
				return nil, err
			}
			all[how] = all[how].plus(w)
		}
	}
	s := Samples{}
	for how, w := range all {
		s["feed.cost."+how+".rps"] = w.requests / w.seconds
	}
	return s, nil
}

// writing is the total of some slices: requests and their time.
type writing struct{ requests, seconds float64 }

func (w writing) plus(v writing) writing {
	return writing{w.requests + v.requests, w.seconds + v.seconds}
}

// slice runs one load, watched or not. The watchers are ready before it begins. Its end is when
// they have seen everything; if one has missed something, slice fails.
func (f *feedCost) slice(ctx context.Context, how string) (w writing, err error) {
	l := load{"SET", 50, 1}
	n, err := f.z.direct.requests(ctx, l, f.o.Each/2)
	if err != nil {
		return w, err
	}
	watchers, err := f.watch(ctx, how)
	defer func() {
		for _, w := range watchers {
			w.stop()
		}
	}()
	if err != nil {
		return w, err
	}
	if err := f.mark(ctx, watchers); err != nil {
		return w, err
	}
	rps, _, err := f.z.direct.run(ctx, l, n)
	if err != nil {
		return w, err
	}
	if err := f.mark(ctx, watchers); err != nil {
		return w, err
	}
	return writing{requests: float64(n), seconds: float64(n) / rps}, sawAll(watchers, n)
}
