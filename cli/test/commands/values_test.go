package commands

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/zankv/zankv/cluster/command/script"
)

// tags are hash tags of different partitions.
var tags = []string{"a", "b"}

func keyOf(tag, name string) string { return "t:{" + tag + "}" + name }

// contents has the commands that make each key. A key with the name of a group of commands is their usual key.
var contents = map[string][]string{
	"string":      {"SET KEY 10"},
	"text":        {"SET KEY text PX 1500"},
	"bitmap":      {"SETBIT KEY 7 1", "SETBIT KEY 20000 1"},
	"hyperloglog": {"PFADD KEY a b c"},
	"hash":        {"HSET KEY a 1 b 2.5 c text", "HPEXPIRE KEY 1500 FIELDS 1 b"},
	"list":        {"RPUSH KEY a b c a 1"},
	"set":         {"SADD KEY a b 1 2"},
	"sorted-set":  {"ZADD KEY 1 a 2 b 2 c inf 1"},
	"geo":         {"GEOADD KEY 1 1 a 1.5 2 b 2 1 c"},
	"json":        {`JSON.SET KEY $ {"a":[1,2,[3]],"b":"text","c":{"a":1.5,"b":true}}`},
	"stream": {
		"XADD KEY 1-1 a 1", "XADD KEY 2-0 b 2", "XADD KEY 3-0 c 3", "XGROUP CREATE KEY g 0",
		"XREADGROUP GROUP g a COUNT 2 STREAMS KEY >",
	},
	"missing": nil,
}

// longContents adds many elements to some keys, so that commands need several pages or rows.
func longContents(tag string) []line {
	list, set := line{"RPUSH", keyOf(tag, "list")}, line{"SADD", keyOf(tag, "set")}
	hash, sorted := line{"HSET", keyOf(tag, "hash")}, line{"ZADD", keyOf(tag, "sorted-set")}
	for i := range 150 {
		n := strconv.Itoa(i)
		list, set, hash, sorted = append(list, n), append(set, n), append(hash, n, n), append(sorted, n, n)
	}
	return []line{list, set, hash, sorted}
}

var keyNames = slices.Sorted(maps.Keys(contents))

const (
	storedScript = "return {KEYS, ARGV}"
	otherLibrary = "#!lua name=other\nredis.register_function{function_name='other', flags={'no-writes'}, " +
		"callback=function(keys, args) return {keys, args} end}"
)

// usualValues returns values that commands accept. An entry is for "COMMAND ARGUMENT", "GROUP ARGUMENT", "ARGUMENT"
// or "any KIND". A new command needs one only if it accepts none of the values for its arguments' kinds.
//
// No value names the user "default", or the setting maxclients: a change of those would lock the test out.
func usualValues() map[string][]line {
	values := map[string][]line{
		"script":              {{storedScript}, {"return redis.call('TYPE', KEYS[1])"}, {"error(ARGV[1])"}},
		"sha1":                {{script.SHA([]byte(storedScript))}},
		"function-code":       {{otherLibrary}, {strings.ReplaceAll(otherLibrary, "other", "third")}},
		"query":               {{"*"}, {"@a:[0 +inf]"}, {"@c:{text} | -@a:[(1 2]"}},
		"hidx.from condition": {{"a > 0"}, {"a >= 1 and a < 3"}},
		"hidx.from command":   {{"HGETALL", "$"}, {"HGET", "$", "a"}},
		"command": {
			{"GET", "a"}, {"MSET", "a", "1"}, {"EVAL", "", "1", "a"}, {"SORT", "a", "STORE", "b"},
			{"XREAD", "STREAMS", "a", "0"},
		},
	}
	soon := time.Now().Add(10 * time.Second)
	for names, list := range map[string]string{
		"any string":    "a b c 1",
		"any integer":   "0 1 1 2 3 -1 100",
		"any double":    "0 1 1.5 2 80",
		"any unix-time": fmt.Sprint(1, soon.Unix(), soon.UnixMilli(), soon.AddDate(50, 0, 0).Unix()),
		"any pattern":   "* t:* *a* t:{a}*->a [a-c] #",

		"cursor,bit,destination-db,select index,numreplicas,numlocal": "0 0 1",
		"protover":                        "2 3",
		"timeout":                         "1 1 2 0",
		"table:cursor":                    "t:",
		"table":                           "t",
		"prefix":                          "t: t:{a}s",
		"type":                            "hash json string",
		"encoding":                        "u8 i5 i64 u63",
		"ifeq-value,expected":             "10 a",
		"ifdeq-digest,ifdne-digest":       "0123456789abcdef",
		"lowerbound,upperbound":           "0 5 100",
		"sorted-set min":                  "- [a (a 0 -inf (1",
		"sorted-set max":                  "+ [c (b 2 +inf (3",
		"zrange start,zrange stop":        "0 1 -1 -1 (1 [a",
		"zrangestore min,zrangestore max": "0 1 -1 -1 (1 [a",
		"path":                            "$ . $.a .a .b $..a $.c.a .c.b $.* $.a[-1] $.a[0:2] $..[?(@>1)]",
		"json value":                      `1 2.5 2 "a" "a" [1] {"a":null} null`,
		"format":                          "STRING JSON",
		"id,last-id,lastid":               "1-1 2 0 3-0 9-1",
		"max-deleted-id":                  "0 1-1",
		"xread id":                        "0 1-1 $ +",
		"xreadgroup id":                   "> > 0",
		"stream start":                    "- 0 (1-1",
		"stream end":                      "+ 3",
		"threshold,min-idle-time":         "0 1 2",
		"group":                           "g g g h",
		"function,library-name":           "other",
		"search index":                    "i i j",
		"command-name":                    "get mset eval sort xread",
		"category,categoryname":           "read json",
		"parameter":                       "slowlog-log-slower-than latency-monitor-threshold notify-keyspace-events",
		"config|set value":                "0 1 KEA",
		"section":                         "all keyspace commandstats",
		"event":                           "command",
		"ft.create field":                 "a b c $.c.a",
		"field-type":                      "TAG NUMERIC INT64 STRING",
		"option":                          "SORTABLE INDEXMISSING",
		"yes/no":                          "yes no",
		"rule":                            "on off nopass ~t:* %R~* &a +@all -get (+set) reset",
		"username":                        "anna ben",
	} {
		for name := range strings.SplitSeq(names, ",") {
			for word := range strings.FieldsSeq(list) {
				values[name] = append(values[name], line{word})
			}
		}
	}
	return values
}

var extremeNumbers = strings.Fields(`0 -0 -1 -2 +1 01 255 256 16383 16384 65536 -65536
	2147483647 2147483648 -2147483648 -2147483649 4294967295 4294967296 9007199254740993
	4611686018427387904 -4611686018427387904 9223372036854775 9223372036854775806 9223372036854775807
	-9223372036854775807 -9223372036854775808 9223372036854775808 18446744073709551615 18446744073709551616
	0.0001 1e308 -1e308 1e-320 1e5000 0x1p-1074 inf -inf nan (inf #9223372036854775807
	18446744073709551615-18446744073709551615 (18446744073709551615-18446744073709551615 0-0 (0-0 1-*`)

var oddWords = []string{
	"", "", "", " ", "\x00", "\xff\xfe", "a\r\n+OK", "\n", "%s%n", "é", "\"", "\\", ":", "t:", "::", "{}", "{", "}",
	"(", "[", "[^", "-", "+", "*", "$", ">", ".", "..", "$[", "$..", "@", "|", "=", "~", "__cdc__:", "__cdc__:x:9",
	strings.Repeat("x", 300), strings.Repeat("[", 2000), strings.Repeat("9", 70_000),
}
