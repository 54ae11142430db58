package matrix

// paths are the columns of the matrix. deployments/manual/coverage.md names those with exceptions.
var paths = []path{
	{name: "a replica's snapshot", run: bySnapshot},
	{name: "a growth", run: byGrowth},
	{name: "backup and restore", run: byBackup, shares: true},
	{name: "restore to a moment", run: toMoment, shares: true, continues: true},
	{name: "an RDB file for redis8+json, and restore", run: byRDBFile,
		refuses: map[string]string{indexes: `index "changed"`}},
	{name: "redis-cli --rdb, and restore", run: byRedisCLI, shares: true, noIndexes: true},
	{name: "an RDB file for Redis 7.0", run: intoRedisFile,
		refuses: map[string]string{documents: `"j:`, expiringFields: `"f:`, indexes: `index "changed"`}},
	{name: "a replica of Redis 7.0", run: intoRedisReplica, noIndexes: true,
		refuses: map[string]string{documents: `key "j:1"`, expiringFields: `key "f:1"`, removedLocally: "local_deletion"}},
	// cli/test/importtest has JSON and fields that expire.
	{name: "an import from Redis", run: byImport,
		lacks: []string{documents, expiringFields, indexes, removedByPrefix, removedLocally}},

	{name: "the syncer, live", run: bySyncer, shares: true, continues: true},
	{name: "the syncer, by full sync", run: byFullSync, shares: true},
	{name: "the syncer, through Kafka", run: throughKafka, shares: true, continues: true},
	{name: "a changefeed to another cluster", run: intoCluster, shares: true, continues: true, schemes: []string{"zankv"}},
	{name: "the syncer, while both clusters grow", run: whileBothGrow},
	{name: "switchover", run: bySwitchover},
	{name: "failover", run: byFailover},
	{name: "diff and apply", run: byApply,
		refuses: map[string]string{libraries: "apply writes only keys", indexes: "out indexes changed, dropped, new"}},
	{name: "loss --replay", run: byLoss,
		refuses: map[string]string{
			streams: `"x:1": it is a stream that the survivor has too`, libraries: "library new", indexes: "index new",
		}},

	{name: "tail", run: byTail, shares: true, keysOnly: true},
	{name: "tail --snapshot", run: byTailSnapshot, shares: true, keysOnly: true},
	{name: "Kafka", run: intoKafka, shares: true, continues: true, keysOnly: true, schemes: []string{"kafka"}},
	{name: "an archive in a directory", run: intoDirectory, shares: true, continues: true, keysOnly: true, schemes: []string{"file"}},
	{name: "an archive in S3", run: intoBucket, shares: true, continues: true, keysOnly: true, schemes: []string{"s3"}},
	{name: "Parquet", run: intoParquet, shares: true, continues: true, keysOnly: true, schemes: []string{"s3"}},
	{name: "a Redis stream", run: intoRedisStream, shares: true, continues: true, keysOnly: true, schemes: []string{"redis", "rediss"}},
	{name: "NATS", run: intoNATS, shares: true, continues: true, keysOnly: true, schemes: []string{"nats"}},
	{name: "a webhook", run: intoWebhook, shares: true, continues: true, keysOnly: true, schemes: []string{"http", "https"}},
}
