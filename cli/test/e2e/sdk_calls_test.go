package e2e

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"testing"

	sdk "github.com/youzan/go-zanredisdb"
)

// sdkKeys returns the strings of table t in byte order. Each is its own value. They fill more than
// two of the pages that the SDK's channels ask for.
func sdkKeys() (keys []string) {
	for i := range 240 {
		keys = append(keys, fmt.Sprintf("k%03d", i))
	}
	return keys
}

// sdkElements is the size of the collections of table c, which are named after their types.
const sdkElements = 60

// sdkCommands fills the tables t and c with a pipeline, and uses each of the SDK's commands on
// keys.
func sdkCommands(t *testing.T, client *sdk.ZanRedisClient, ns string) {
	var pipeline sdk.PipelineCmdList
	add := func(name, table, key string, args ...any) {
		k := sdk.NewPKey(ns, table, []byte(key))
		pipeline.Add(name, k.ShardingKey(), true, append([]any{k.RawKey}, args...)...)
	}
	for _, key := range sdkKeys() {
		add("SET", "t", key, key)
	}
	for _, element := range sdkKeys()[:sdkElements] {
		add("HSET", "c", "HASH", element, "v")
		add("SADD", "c", "SET", element)
		add("ZADD", "c", "ZSET", 1.5, element)
		add("RPUSH", "c", "LIST", element)
	}
	add("LINDEX", "c", "LIST", -1)
	replies, errs := client.FlushAndWaitPipelineCmd(pipeline)
	must(t, "pipeline", errors.Join(errs...))
	if got, want := fmt.Sprintf("%s", replies[len(replies)-1]), sdkKeys()[sdkElements-1]; got != want {
		t.Errorf("the pipeline's last reply: got %s, want %s", got, want)
	}
	wantSDKValues(t, client, ns)

	var some []*sdk.PKey
	for _, key := range sdkKeys()[:12] {
		must(t, "KVSet", client.KVSet("u", []byte(key), []byte("v")))
		some = append(some, sdk.NewPKey(ns, "u", []byte(key)))
	}
	got := fmt.Sprintln(client.KVGet("u", some[0].PK)) + fmt.Sprintln(client.KVSetNX("u", some[0].PK, nil)) +
		fmt.Sprintln(client.KVDel("u", some[0].PK)) + fmt.Sprintln(client.KVMExists(true, some...)) +
		fmt.Sprintln(client.KVMDel(true, some...))
	if want := "[118] <nil>\n0 <nil>\n1 <nil>\n11 <nil>\n11 <nil>\n"; got != want {
		t.Errorf("KVGet, KVSetNX, KVDel, KVMExists, KVMDel: got\n%swant\n%s", got, want)
	}
}

// wantSDKValues reads all of table t with one call.
func wantSDKValues(t *testing.T, client *sdk.ZanRedisClient, ns string) {
	t.Helper()
	var keys []*sdk.PKey
	for _, key := range sdkKeys() {
		keys = append(keys, sdk.NewPKey(ns, "t", []byte(key)))
	}
	values, err := client.KVMGet(true, keys...)
	if got, want := fmt.Sprintf("%s", values), fmt.Sprint(sdkKeys()); err != nil || got != want {
		t.Errorf("KVMGet in %s: %v, %s", ns, err, got)
	}
}

func wantSDKKeys(t *testing.T, what string, found [][]byte) {
	t.Helper()
	slices.SortFunc(found, slices.Compare)
	if got, want := fmt.Sprintf("%s", found), fmt.Sprint(sdkKeys()); got != want {
		t.Errorf("%s: got %d keys, want %d: %s", what, len(found), len(sdkKeys()), got)
	}
}

// sdkPages continues a scan to its end.
func sdkPages[T any](t *testing.T, cursor []byte, page func(cursor []byte) ([]byte, []T, error)) (all []T) {
	t.Helper()
	for {
		next, found, err := page(cursor)
		must(t, "a page", err)
		if cursor, all = next, append(all, found...); len(cursor) == 0 {
			return all
		}
	}
}

func drain[T any](from <-chan T) (all []T) {
	for one := range from {
		all = append(all, one)
	}
	return all
}

// sdkTableScans uses each kind of table scan, in pages and through a channel. A count of 0 is the
// default.
func sdkTableScans(t *testing.T, client *sdk.ZanRedisClient) {
	for _, name := range []string{"SCAN", "ADVSCAN", "REVSCAN", "ADVREVSCAN"} {
		wantSDKKeys(t, name, sdkPages(t, nil, func(at []byte) ([]byte, [][]byte, error) {
			return client.DoScan(name, "KV", "t", 70, at)
		}))
	}
	kvScan := func(at []byte) ([]byte, [][]byte, error) { return client.KVScan("t", 0, at) }
	wantSDKKeys(t, "KVScan", sdkPages(t, nil, kvScan))
	wantSDKKeys(t, "KVScanChannel", drain(client.KVScanChannel("t", nil)))
	wantSDKKeys(t, "AdvScanChannel", drain(client.AdvScanChannel("kv", "t", nil)))

	for kind, format := range map[string]string{"HASH": "[%s v]", "SET": "%s", "ZSET": "[%s 1.5]", "LIST": "%s"} {
		if got := fmt.Sprintf("%s", drain(client.AdvScanChannel(kind, "c", nil))); got != "["+kind+"]" {
			t.Errorf("AdvScanChannel of %s: %s", kind, got)
		}
		var want []string
		for _, element := range sdkKeys()[:sdkElements] {
			want = append(want, kind+" "+fmt.Sprintf(format, element))
		}
		paged := sdkPages(t, nil, func(at []byte) ([]byte, []any, error) { return client.FullScan(kind, "c", 45, at) })
		var sent []any
		for _, page := range drain(client.FullScanChannel(kind, "c", nil)) {
			sent = append(sent, page.([]any)...)
		}
		for what, keys := range map[string][]any{"FullScan": paged, "FullScanChannel": sent} {
			var got []string
			for _, key := range keys {
				for _, element := range key.([]any)[1:] {
					got = append(got, fmt.Sprintf("%s %s", key.([]any)[0], element))
				}
			}
			if !slices.Equal(got, want) {
				t.Errorf("%s of %s: %q", what, kind, got)
			}
		}
	}
}

// sdkElementScans uses each scan of one key, in pages and through a channel.
func sdkElementScans(t *testing.T, client *sdk.ZanRedisClient) {
	hash, set, zset := []byte("HASH"), []byte("SET"), []byte("ZSET")
	var fields []sdk.HashElem
	var flat, members [][]byte
	var scored []sdk.ZSetElem
	for _, name := range sdkKeys()[:sdkElements] {
		element, value := []byte(name), []byte("v")
		fields, flat = append(fields, sdk.HashElem{Field: element, Value: value}), append(flat, element, value)
		members, scored = append(members, element), append(scored, sdk.ZSetElem{Member: element, Score: 1.5})
	}
	hscan := func(at []byte) ([]byte, []sdk.HashElem, error) { return client.HScan("c", hash, 0, at) }
	sscan := func(at []byte) ([]byte, [][]byte, error) { return client.SScan("c", set, 7, at) }
	zscan := func(at []byte) ([]byte, []sdk.ZSetElem, error) { return client.ZScan("c", zset, 7, at) }
	for name, pair := range map[string][2]any{
		"HScan":        {sdkPages(t, nil, hscan), fields},
		"HScanChannel": {drain(client.HScanChannel("c", hash, nil)), flat},
		"SScan":        {sdkPages(t, nil, sscan), members},
		"SScanChannel": {drain(client.SScanChannel("c", set, nil)), members},
		"ZScan":        {sdkPages(t, nil, zscan), scored},
		"ZScanChannel": {drain(client.ZScanChannel("c", zset, nil)), scored},
	} {
		if got, want := fmt.Sprint(pair[0]), fmt.Sprint(pair[1]); got != want {
			t.Errorf("%s: got %s, want %s", name, got, want)
		}
	}
}

// sdkLongPipelines sends a long pipeline to each of the three partitions, and so to each node. Only
// the first SETNX stores its value, which spares the disk.
func sdkLongPipelines(t *testing.T, client *sdk.ZanRedisClient, ns string) {
	const partitions = 3
	keys := map[int][]*sdk.PKey{}
	for _, name := range sdkKeys() {
		key := sdk.NewPKey(ns, "long", []byte(name))
		partition := sdk.GetHashedPartitionID(key.ShardingKey(), partitions)
		keys[partition] = append(keys[partition], key)
	}
	const rounds = pipelineValues / 10
	value := bytes.Repeat([]byte("0123456789"), pipelineValueBytes)
	for partition := range partitions {
		key, counter := keys[partition][0], keys[partition][1]
		var pipeline sdk.PipelineCmdList
		for range rounds {
			pipeline.Add("INCR", counter.ShardingKey(), true, counter.RawKey)
			pipeline.Add("SETNX", key.ShardingKey(), true, key.RawKey, value)
			pipeline.Add("GET", key.ShardingKey(), true, key.RawKey)
		}
		replies, errs := client.FlushAndWaitPipelineCmd(pipeline)
		must(t, "pipeline", cmp.Or(errs...))
		for i := range rounds {
			count, stored := replies[3*i], replies[3*i+1] == int64(1)
			got, _ := replies[3*i+2].([]byte)
			if count != int64(i+1) || stored != (i == 0) || !bytes.Equal(got, value) {
				t.Fatalf("partition %d, round %d: INCR %v, SETNX %t, GET %.30q", partition, i, count, stored, got)
			}
		}
	}
}
