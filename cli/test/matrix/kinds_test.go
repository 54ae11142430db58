package matrix

import (
	"fmt"
	"strings"

	"github.com/zankv/zankv/cdc/event"
)

// kind is a row of the matrix.
type kind struct {
	name string
	// stored is the type that the kind stands for, if any.
	stored event.Type
	// before makes the existing data, and after changes it. Every key of these commands belongs to the
	// kind.
	before, after []command
}

// command is a command for a database.
type command struct {
	db   int
	args []any
}

// lines parses commands that are separated by "|". The word after @ stands for one of special.
func lines(db int, text string) (all []command) {
	for line := range strings.SplitSeq(text, "|") {
		c := command{db: db}
		for word := range strings.FieldsSeq(line) {
			if name, ok := strings.CutPrefix(word, "@"); ok {
				word = special[name]
			}
			c.args = append(c.args, word)
		}
		all = append(all, c)
	}
	return all
}

// special has the words that lines can't spell. The large ones exceed a message of most sinks, 1 MiB.
var special = map[string]string{
	"empty": "", "binary": "\xff\x00\r\n:\xfe", "binary2": "t:\x00\x80", "long": "long:" + strings.Repeat("k", 20<<10),
	"large": strings.Repeat("0123456789abcde\xff", 70_000), "larger": strings.Repeat("0123456789abcdef", 70_000) + "!",
	"library": library("kept", 1), "replaced": library("kept", 2), "gone": library("gone", 3), "new": library("new", 4),
}

// library returns the code of a library with one function of the same name.
func library(name string, result int) string {
	return fmt.Sprintf("#!lua name=%s\nredis.register_function{function_name='%[1]s', flags={'no-writes'}, "+
		"callback=function() return %d end}", name, result)
}

// inDatabases returns the same commands for several databases, each with its number in place of #.
func inDatabases(text string, numbers ...int) (all []command) {
	for _, db := range numbers {
		all = append(all, lines(db, strings.ReplaceAll(text, "#", fmt.Sprint(db)))...)
	}
	return all
}

// manyKeys returns a command that writes enough keys for a range delete, if the prefix has a hash tag.
func manyKeys(prefix string) []command {
	c := command{args: []any{"MSET"}}
	for i := range 1001 {
		c.args = append(c.args, fmt.Sprint(prefix, i), "")
	}
	return []command{c}
}

// The names of kinds that a path refuses or lacks.
const (
	streams         = "streams with groups"
	documents       = "JSON"
	expiringFields  = "fields that expire"
	libraries       = "function libraries"
	indexes         = "indexes"
	removedByPrefix = "removal by prefix"
)

// flushed is the database that FLUSHDB empties.
const flushed = 2

var kinds = []kind{
	{"strings", event.TypeString, lines(0, "SET s:1 a|SET plain 7"), lines(0, "APPEND s:1 b|INCR plain|SET s:2 @empty")},
	{"bitmaps", event.TypeBitmap, lines(0, "SETBIT b:1 9000 1"), lines(0, "SETBIT b:1 70000 1|SETBIT b:2 5000 0")},
	{"hashes", event.TypeHash, lines(0, "HSET h:1 a 1 b 2"), lines(0, "HDEL h:1 a|HSET h:1 c 3|HSET h:2 @empty @empty")},
	{"lists", event.TypeList, lines(0, "RPUSH l:1 a b c"), lines(0, "LPOP l:1|LINSERT l:1 AFTER b x|LPUSH l:2 y y")},
	{"sets", event.TypeSet, lines(0, "SADD e:1 a b"), lines(0, "SREM e:1 a|SADD e:1 @empty|SADD e:2 1 2")},
	{"sorted sets", event.TypeZSet, lines(0, "ZADD z:1 1 a 0.1 b"), lines(0, "ZREM z:1 a|ZADD z:1 -inf c|ZADD z:2 1e300 a")},
	{streams, event.TypeStream,
		lines(0, "XADD x:1 1-1 f a|XADD x:1 2-1 f b|XGROUP CREATE x:1 g 0|XREADGROUP GROUP g anna COUNT 2 STREAMS x:1 >"),
		lines(0, "XADD x:1 3-1 f c|XACK x:1 g 1-1|XREADGROUP GROUP g ben STREAMS x:1 >|XGROUP CREATE x:2 idle $ MKSTREAM")},
	{documents, event.TypeJSON,
		lines(0, `JSON.SET j:1 $ {"b":1,"a":[2]}`), lines(0, `JSON.ARRAPPEND j:1 $.a 3|JSON.SET j:2 $ "text"`)},
	{"keys that expire", 0,
		lines(0, "SET t:1 a EX 90000|SADD t:2 a|SET t:3 a EX 90000"), lines(0, "PERSIST t:1|EXPIRE t:2 80000|SET t:4 a EX 70000")},
	{expiringFields, 0,
		lines(0, "HSET f:1 a 1 b 2|HEXPIRE f:1 90000 FIELDS 1 a"), lines(0, "HEXPIRE f:1 80000 FIELDS 1 b|HSETEX f:2 EX 70000 FIELDS 1 a 1")},
	{"the empty key", 0, lines(0, "SET @empty a"), lines(0, "APPEND @empty b")},
	{"binary keys", 0, lines(0, "SET @binary @binary|SADD @long a"), lines(0, "APPEND @binary a|HSET @binary2 @binary @binary")},
	{"large values", 0, lines(0, "SET v:1 @large"), lines(0, "HSET v:2 f @larger|SADD v:3 @long")},
	// Each database costs partitions, so these stand for all: the first, the last, and two that come late.
	{"databases 1 to 15", 0, inDatabases("SET d:1 #|RPUSH d:2 #", 1, 15), inDatabases("APPEND d:1 x|SADD d:3 #", 1, 7, 10)},
	{libraries, 0,
		lines(0, "FUNCTION LOAD @library|FUNCTION LOAD @gone"),
		lines(0, "FUNCTION LOAD REPLACE @replaced|FUNCTION DELETE gone|FUNCTION LOAD @new")},
	{indexes, 0,
		lines(0, "HSET i:1 n 1 m 5|HSET i:2 n 7|FT.CREATE changed PREFIX 1 i: SCHEMA n NUMERIC|"+
			"FT.CREATE dropped PREFIX 1 i: SCHEMA n NUMERIC|FT.CREATE same PREFIX 1 i: SCHEMA n NUMERIC SORTABLE INDEXMISSING"),
		lines(0, "HSET i:3 n 2 m 3|HSET i:2 n 4|FT.DROPINDEX dropped|FT.DROPINDEX changed|"+
			"FT.CREATE changed PREFIX 1 i: SCHEMA m AS n NUMERIC|FT.CREATE new PREFIX 1 i: SCHEMA n INT64 m TAG INDEXEMPTY")},
	{"removal by DEL", 0, lines(0, "SET r:1 a|HSET r:2 a 1"), lines(0, "DEL r:1|UNLINK r:2")},
	{"removal by expiry", 0, lines(0, "SET p:1 a|RPUSH p:2 a"), lines(0, "PEXPIRE p:1 1|PEXPIRE p:2 1")},
	// The first phase has a range in the log. The second names its keys, as in a namespace that replicates.
	{removedByPrefix, 0,
		append(manyKeys("q:{a}1:"), lines(0, "SET q:{a}1 a|SET q:{a}1; a|DELPREFIX q:{a}1:|"+
			"SET q:{a}1:7 b|HSET q:21 a 1|SET q:22 a EX 90000")...),
		lines(0, "DELPREFIX q:2|SADD q:22 b")},
	{removedLocally, 0, lines(0, toRemove+"|"+removal), lines(0, "PEXPIRE o:3 1|RPUSH o:1 newer")},
	{"removal by FLUSHDB", 0, lines(flushed, "SET u:1 a|SADD u:2 a|SET u:3 a"), lines(flushed, "FLUSHDB|SET u:3 b")},
}

// owns reports whether an item belongs to the kind.
func (k *kind) owns(i item) bool {
	if i.library {
		return k.name == libraries
	}
	if i.index {
		return k.name == indexes
	}
	for _, commands := range [][]command{k.before, k.after} {
		for _, c := range commands {
			if key, ok := c.key(); ok && c.db == i.db && key == i.key {
				return true
			}
		}
	}
	return false
}

func (c command) key() (key string, ok bool) {
	switch c.args[0] {
	case "FUNCTION", "FT.CREATE", "FT.DROPINDEX", "FLUSHDB", "REMOVED", "XREADGROUP":
		return "", false
	case "XGROUP":
		return c.args[2].(string), true
	}
	return c.args[1].(string), true
}
