// Package e2e tests whole clusters from the outside, with the shipped commands, real processes,
// real sockets and real clients. It has only tests, in one file for each interface that a user
// meets:
//
//	local_test.go      zankv local: start, stop, restart
//	clients_test.go    go-redis and redis-cli, with Redis itself as the oracle. The other clients_
//	                   files run go-redis, redis-py, ioredis, Jedis and Redis's own tools on a
//	                   suite of all types, and every library with its default settings.
//	                   clients_restart_test.go restarts the nodes under cluster clients
//	applications_test.go  Celery, Sidekiq, BullMQ and others, which use Redis.
//	                   applications_failover_test.go kills and freezes the leader under them
//	follow_test.go     applications and topics that follow a switch to another cluster
//	routes_test.go     which port answers which command, on which node
//	feed_test.go       zankv-cdc tail
//	changefeed_test.go changefeeds into Kafka and into files: all types, odd content, large values.
//	                   changefeed_life_test.go runs an operator's commands,
//	                   changefeed_resume_test.go starts at every position, and
//	                   changefeed_place_test.go loses the log's next events
//	readers_test.go    Flink, Kafka Streams, Kafka Connect and kcat, which copy a namespace. The
//	                   other readers_ files start them and read their copies
//	consumer_test.go   the example consumer of a changefeed's topic
//	doctor_test.go     faults, and their names in zankv-cdc doctor
//	http_test.go       the HTTP API
//	input_test.go      invalid input
//	expiry_test.go     keys that expire
//	namespace_test.go  zankv namespace create, and the effect of its settings
//	standalone_test.go namespaces without cluster ports
//	flush_test.go      FLUSHDB under load
//	growth_test.go     each kind of client, while its namespace grows
//	disk_test.go       a full disk and a failing fsync, which baddisk_test.go simulates
//	behind_test.go     a replica whose position is no longer in the others' logs
//
// Tests that do no harm share one cluster, each with its own namespace. Tests that kill processes
// have their own cluster. The shared one has a long election timeout, so that a busy machine doesn't
// move its leaders. Each failure's message includes the last lines of the processes' logs.
//
//zankv:test release alone norace
package e2e
