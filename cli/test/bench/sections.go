package bench

import (
	"slices"
	"strconv"
)

// The turns of a round before and after those of the loads; see turnOf.
const (
	turnDisk     = -1
	turnCosts    = 90 // and the next
	turnLarge    = 92 // and the next two
	turnDurable  = 95
	turnIndex    = 96
	turnPrefix   = 97
	turnWork     = 98
	turnMixed    = 99
	turnLog      = 100
	turnFeed     = 101
	turnKafka    = 102
	turnBackup   = 103
	turnSwitch   = 104
	turnStop     = 105
	turnMove     = 106
	turnMany     = 107
	turnAging    = 108
	turnScripts  = 109
	turnPublish  = 110
	turnStreams  = 111
	turnFollower = 112
	turnMulti    = 113
	turnSnapshot = 114
	turnDelivery = 115
	turnLoop     = 116
	turnFcall    = 117
	turnSync     = 118
	turnFullSync = 119
	turnFar      = 120
	turnTypes    = 121 // and one more for each further command
)

// diskName is the section that always runs, because figures of writes mean nothing without the
// disk's.
const diskName = "disk"

// allSections returns the sections in the order of the table. To add another package's benchmark,
// add a Section here whose Measurement calls it and converts the result to Samples.
func allSections(o *Options) []Section {
	redis := newRedisServer(o)
	three, one := newZankvLocal(o, "zankv3", 3, 3), newZankvLocal(o, "zankv1", 1, 1)
	etcd, broker := &etcdCluster{o: o}, &kafkaBroker{o: o}
	near, far := &farLine{o: o, loopback: true}, &farLine{o: o}
	farBroker := &kafkaBroker{o: o, far: far}
	return append([]Section{
		diskSection(o),
		{
			Name: "redis", About: "redis-server, every write synced: what is compared with", Prepare: redis.route.fill,
			Systems: []System{redis}, Measurements: append(redis.route.measurements(), redis.route.mixed()), Rows: plainRows("redis"),
		},
		{
			Name: "zankv3", About: "3 nodes, 3 replicas, straight to the leader", Needs: []string{"redis"}, Prepare: three.direct.fill,
			Systems: []System{three}, Measurements: three.direct.measurements(),
			Rows: ratioRows("zankv3", map[string]Row{
				"set.c50.p1": {AtLeast: 0.45, Stretch: 0.55}, "set.c50.p16": {AtLeast: 0.2, Stretch: 0.5}, "set.c1.p1": {AtMost: 3},
				"get.c50.p1": {AtLeast: 0.85, Stretch: 1}, "get.c50.p16": {AtLeast: 0.35, Stretch: 1.5},
			}),
		},
		{
			Name: "forward", About: "3 nodes, 3 replicas, all through one node", Needs: []string{"redis"}, Prepare: three.forward.fill,
			Systems: []System{three}, Measurements: append(three.forward.measurements(), three.forward.mixed()),
			Rows: append(ratioRows("zankv3fwd", map[string]Row{
				"set.c50.p1": {AtLeast: 0.5}, "set.c50.p16": {AtLeast: 0.45}, "get.c50.p1": {AtLeast: 0.95}, "get.c50.p16": {AtLeast: 1.2},
			}), Row{What: "GET, 50 clients, beside SET with 8, /s", Of: "zankv3fwd.mixed.rps", Over: "redis.mixed.rps", AtLeast: 1}),
		},
		{
			Name: "zankv1", About: "1 node, 1 replica, straight to the leader", Needs: []string{"redis"}, Prepare: one.direct.fill,
			Systems: []System{one}, Measurements: one.direct.measurements(),
			Rows: ratioRows("zankv1", map[string]Row{
				"set.c50.p1": {AtLeast: 0.8, Stretch: 0.85}, "set.c50.p16": {AtLeast: 0.45, Stretch: 1}, "set.c1.p1": {AtMost: 1.7},
				"get.c50.p1": {AtLeast: 0.85, Stretch: 1}, "get.c50.p16": {AtLeast: 0.35, Stretch: 1.5},
			}),
		},
		workSection(redis, three, one),
		scaleSection(o),
		etcdSection(etcd),
		{
			Name: "etcd-ratio", About: "zankv with 3 replicas against etcd with 3 members", Needs: []string{"zankv3", "etcd"},
			Rows: []Row{
				{What: "SET / put, 50 clients", Of: "zankv3.set.c50.p1.rps", Over: "etcd.put.c50.rps", AtLeast: 3},
				{What: "GET / linearizable get, 50 clients", Of: "zankv3.get.c50.p1.rps", Over: "etcd.get.c50.rps"},
			},
		},
		logSection(o),
		feedSection(o, three),
		kafkaSection(broker),
		changefeedSection(o, three, broker),
		snapshotSection(o, broker),
		syncSection(o, broker),
		fullSyncSection(near, broker),
		backupSection(o),
		undoSection(o),
		importSection(o),
		largeImportSection(o),
		switchSection(o),
		farSwitchSection(o),
		farRepairSection(o),
		farLinkSection(far),
		farWaysSection(far, farBroker),
		farToolsSection(far, farBroker),
		sentinelSection(o),
		stopSection(o),
		sickSection(far),
		zonesSection(o),
		returnSection(o),
		volumeSection(o),
		prefixSection(o),
		patternSection(o),
		indexSection(o),
		agingSection(o, redis, one),
		expirySection(o),
		moveSection(o),
		growthSection(o, far),
		optimizeSection(o),
		retentionSection(o),
		scrubSection(o),
		manySection(o),
		manyKeysSection(o),
		scriptsSection(o, redis, one),
		publishSection(o, redis, one),
		typesSection(o, redis, one),
		costsSection(o, redis, one),
		streamsSection(o, redis, one),
		multiSection(o, redis, one),
		statsSection(o, one),
		followerSection(o),
		securitySection(o),
		headlineSection(o),
	}, slices.Concat(bulkSections(o, near, far), durableSections(o), largeSections(o), coldSections(o))...)
}

func diskSection(o *Options) Section {
	return Section{
		Name: diskName, About: "what a sync costs", Measurements: []Measurement{diskMeasurement(o)},
		Rows: []Row{
			{What: "append 4 KiB + fdatasync, µs", Of: "disk.append.us"},
			{What: "overwrite 4 KiB + fdatasync, µs", Of: "disk.overwrite.us"},
		},
	}
}

func etcdSection(e *etcdCluster) Section {
	return Section{
		Name: "etcd", About: "etcd, 3 members, 50 clients at the leader", Systems: []System{e}, Measurements: e.measurements(),
		Rows: []Row{
			{What: "put, 50 clients, /s", Of: "etcd.put.c50.rps"},
			{What: "linearizable get, 50 clients, /s", Of: "etcd.get.c50.rps"},
		},
	}
}

// plainRows returns the rows for the loads, without a comparison.
func plainRows(system string) (rows []Row) {
	for _, l := range loads {
		rows = append(rows, Row{What: what(l) + ", /s", Of: system + "." + l.String() + ".rps"})
	}
	return append(rows, Row{What: "SET, 1 client, median µs / fdatasyncs", Of: system + ".set.c1.p1.p50us", Over: system + ".set.c1.p1.sync.us"})
}

// ratioRows returns the rows that compare the loads with redis-server. targets are by load. The
// target for set.c1.p1 is for its latency in fdatasyncs, because a write of a single client has to
// wait for some.
func ratioRows(system string, targets map[string]Row) (rows []Row) {
	for _, l := range loads {
		row := targets[l.String()]
		row.What, row.Of, row.Over = what(l)+", /s", system+"."+l.String()+".rps", "redis."+l.String()+".rps"
		if l == oneWriter {
			latency := row
			latency.What, latency.Of, latency.Over = "SET, 1 client, median µs / fdatasyncs", system+".set.c1.p1.p50us", system+".set.c1.p1.sync.us"
			rows = append(rows, latency)
			row.AtLeast, row.AtMost = 0, 0
		}
		rows = append(rows, row)
	}
	return rows
}

func what(l load) string {
	clients := " clients"
	if l.clients == 1 {
		clients = " client"
	}
	return l.command + ", " + strconv.Itoa(l.clients) + clients + ", pipeline " + strconv.Itoa(l.pipeline)
}

// Sections returns the names of all sections.
func Sections() []string { return sectionNames(allSections(&Options{})) }
