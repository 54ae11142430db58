package conformance

import (
	"strconv"
	"strings"
)

var streams = family{
	name: "streams", cases: streamCases, differences: streamDifferences, templates: streamTemplates, domains: streamDomains, options: "tcbx",
	newer:   []string{"xackdel", "xdelex", "xnack"},
	compare: map[string]comparison{"xpending": sameStreamTimes, "xinfo": sameStreamTimes, "xgroup": sameCreation, "xread": sameStreamTexts, "xreadgroup": sameStreamTexts},
}

var streamCases = map[string][]string{
	"add": {
		`xadd`, `xadd k`, `xadd k *`, `xadd k * f`, `xadd k 1 f`, `xadd k 1 f v g`, `xadd k 0-0 f v`, `xadd k 0 f v`, `exists k`, `xadd k 0-* f v`, `xadd k 0-* f v`, `xadd k 5 f v`, `xadd k 5 f v`, `xadd k 5-0 f v`, `xadd k 4-9 f v`, `xadd k 5-* f v`, `xadd k 5-* g w "" "\x00\xff"`,
		`xadd k x f v`, `xadd k 5- f v`, `xadd k -5 f v`, `xadd k 5-x f v`, `xadd k - f v`, `xadd k + f v`, `xadd k 5-*x f v`, `xadd k *-5 f v`, `xadd k 18446744073709551616 f v`, `xadd k 007 f v`, `xlen k`, `type k`, `object encoding k`, `xrange k - +`,
		`xadd n nomkstream 1 f v`, `exists n`, `xadd k nomkstream 8 f v`, `xadd k 18446744073709551615-18446744073709551615 f v`, `xadd k * f v`, `xadd k 9 f v`, `xadd k 18446744073709551615-* f v`, `xlen`, `xlen none`, `set s v`, `xadd s 1 f v`, `xadd s 0-0 f v`, `xlen s`, `get k`, `xadd o 18446744073709551615-18446744073709551614 f v`, `xadd o 18446744073709551615-* f v`, `xadd o 18446744073709551615-* f v`,
	},
	"trim": {
		`xadd k maxlen 2 1 f v`, `xadd k maxlen 2 2 f v`, `xadd k maxlen = 2 3 f v`, `xrange k - +`, `xadd k maxlen ~ 1 4 f v`, `xlen k`, `xadd k maxlen 0 5 f v`, `xlen k`, `type k`, `xinfo stream k`, `xadd k 6 f v`, `xinfo stream k full`, `xadd k minid 7 7 f v`, `xrange k - +`, `xadd k minid 9-1 8 f v`, `xlen k`,
		`xadd k maxlen`, `xadd k maxlen 1`, `xadd k maxlen 1 9`, `xadd k maxlen x 9 f v`, `xadd k maxlen -1 9 f v`, `xadd k maxlen 1 minid 1 9 f v`, `xadd k maxlen 1 maxlen 1 9 f v`, `xadd k limit 1 9 f v`, `xadd k maxlen 1 limit 1 9 f v`, `xadd k maxlen ~ 1 limit -1 9 f v`, `xadd k maxlen ~ 1 limit x 9 f v`, `xadd k maxlen ~ 1 limit 0 9 f v`, `xadd k minid x 10 f v`, `xadd k minid - 10 f v`, `xadd k limit 0 10 f v`,
		`xtrim k`, `xtrim k maxlen`, `xtrim k maxlen 5`, `xtrim k maxlen ~`, `xtrim k maxlen = 1`, `xtrim k minid 10`, `xtrim k minid 10 maxlen 5`, `xtrim k foo 1`, `xtrim k maxlen 1 foo`, `xtrim k maxlen 1 limit 1`, `xtrim k limit 1`, `xtrim k limit 0 1`, `xtrim none maxlen 0`, `set s v`, `xtrim s maxlen 0`, `xadd k 20 f v`, `xadd k 21 f v`, `xadd k 22 f v`, `xtrim k maxlen ~ 1`, `xtrim k minid ~ 21`, `xtrim k minid ~ 23 limit 2`, `xtrim k minid ~ 23`, `xlen k`, `xadd k 30 f v`, `xadd k 31 f v`, `xtrim k maxlen ~ 0`, `xinfo stream k`, `xtrim k minid 99`, `xlen k`, `xtrim k minid ~ 99`, `xadd k 99 f v`, `xrange k - +`,
	},
	"range": {
		`xrange k - +`, `xrange k`, `xrange k -`, `xadd k 1-1 a 1`, `xadd k 1-2 b 2`, `xadd k 2-0 c 3 d 4`, `xadd k 3-5 e 5`, `xrange k - +`, `xrevrange k + -`, `xrange k 1 1`, `xrange k 1-2 2`, `xrange k (1-1 (3-5`, `xrange k (1 +`, `xrange k - (2`, `xrange k 2 1`, `xrange k + -`, `xrange k - -`, `xrange k + +`, `xrange k (- +`, `xrange k - (+`, `xrange k ( +`,
		`xrange k (18446744073709551615-18446744073709551615 +`, `xrange k - (0-0`, `xrange k (18446744073709551615 +`, `xrange k x +`, `xrange k - x`, `xrange k - 1-`, `xrange k - + count 1`, `xrange k - + count 0`, `xrange k - + count -1`, `xrange k - + count x`, `xrange k - + count`, `xrange k - + foo 1`, `xrange k - + count 1 count 2`, `xrange none - + count 0`, `xrange none x +`, `xrevrange k 2 1`, `xrevrange k 2 1-2 count 1`, `xrevrange k + - count 2`, `xrevrange k - +`, `xrevrange k (3-5 (1-1`, `set s v`, `xrange s - +`, `xrange s - + count 0`, `xrevrange s + -`,
	},
	"delete": {
		`xdel k 1`, `xdel k`, `xadd k 1 a 1`, `xadd k 2 b 2`, `xadd k 3 c 3`, `xadd k 4 d 4`, `xdel k x`, `xdel none x`, `xdel k 2 x`, `xdel k 0-0`, `xdel k 2 2 9`, `xinfo stream k`, `xdel k 1`, `xinfo stream k`, `xdel k 4-0 3`, `xlen k`, `type k`, `xinfo stream k`, `xadd k 4 x y`, `xadd k 5 x y`, `xrange k - +`, `del k`, `exists k`, `xadd k 1 a 1`, `set s v`, `xdel s 1`, `xdel s x`,
	},
	"set id": {
		`xsetid k 1`, `xsetid k`, `xadd k 5 a 1`, `xsetid k 4`, `xsetid k 5`, `xsetid k 9-1`, `xadd k 9 a 1`, `xadd k 9-* a 1`, `xinfo stream k`, `xsetid k x`, `xsetid k +`, `xsetid k 20 entriesadded 1`, `xsetid k 20 entriesadded 7 maxdeletedid 21`, `xsetid k 20 entriesadded 7 maxdeletedid 19`, `xinfo stream k`, `xsetid k 19`, `xsetid k 30 entriesadded -1`, `xsetid k 30 entriesadded x`, `xsetid k 30 entriesadded`, `xsetid k 30 foo 1`, `xsetid k 30 maxdeletedid x`, `xsetid none 1 maxdeletedid 2`, `set s v`, `xsetid s 1`, `xdel k 5 9-2`, `xsetid k 30`, `xinfo stream k`,
	},
	"read": {
		`xread`, `xread streams k 0`, `xread count 1 streams k 0`, `xadd k 1 a 1`, `xadd k 2 b 2`, `xadd l 7 c 3`, `xread streams k 0`, `xread streams k 1`, `xread streams k 2`, `xread streams k $`, `xread streams k >`, `xread streams k -`, `xread streams k x`, `xread streams k l 0 0`, `xread streams k none l 0 0 0`, `xread count 1 streams k l 0 0`, `xread count 0 streams k 0`, `xread count -5 streams k 0`, `xread count x streams k 0`, `xread streams`, `xread count 1 k 0`,
		`xread block 1 streams k $`, `xread block 1 streams k 1`, `xread block -1 streams k 1`, `xread block x streams k 1`, `xread block 1.5 streams k 1`, `xread group g c streams k >`, `xread noack streams k 0`, `xread BLOCK 1 COUNT 2 STREAMS k none 2 $`, `set s v`, `xread streams s 0`, `xread streams k s 0 0`, `xread streams k k 0 1`, `xsetid k 9`, `xread streams k 2`, `xread block 1 streams k 3`,
	},
	"groups": {
		`xgroup create k g $`, `xgroup create k g 0 mkstream`, `type k`, `xlen k`, `xgroup create k g 0`, `xgroup create k h x`, `xgroup create k h 0 foo`, `xgroup create k h 0 entriesread`, `xgroup create k h 0 entriesread x`, `xgroup create k h 0 entriesread -2`, `xgroup create k h 0 entriesread -1 mkstream`, `xgroup create k`, `xgroup foo k g`, `xgroup`, `xgroup create k i $ mkstream mkstream`,
		`xinfo groups k`, `xadd k 1 a 1`, `xadd k 2 b 2`, `xadd k 3 c 3`, `xinfo groups k`, `xgroup setid k g 1`, `xinfo groups k`, `xgroup setid k g $`, `xinfo groups k`, `xgroup setid k g 0 entriesread 1`, `xinfo groups k`, `xgroup setid k none 0`, `xgroup setid none g 0`, `xgroup setid k g x`, `xgroup setid k g 0 mkstream`, `xgroup setid k g -`,
		`xgroup createconsumer k g c`, `xgroup createconsumer k g c`, `xgroup createconsumer k none c`, `xgroup createconsumer none g c`, `xinfo consumers k none`, `xinfo consumers none g`, `xinfo groups none`, `xinfo stream none`, `xgroup delconsumer k g c`, `xgroup delconsumer k g c`, `xgroup delconsumer k none c`, `xgroup destroy k none`, `xgroup destroy none g`, `xgroup destroy k g`, `xgroup destroy k g`, `xinfo groups k`, `set s v`, `xgroup create s g 0`, `xgroup destroy s g`, `xinfo groups s`, `xinfo foo k`, `xinfo`, `xinfo stream k foo`, `xinfo stream k full count`, `xinfo stream k full foo 1`, `xinfo stream k full count x`,
	},
	"deliver": {
		`xreadgroup group g c streams k >`, `xgroup create k g 0 mkstream`, `xreadgroup group g c streams k >`, `xadd k 1 a 1`, `xadd k 2 b 2`, `xadd k 3 c 3`, `xadd k 4 d 4`, `xreadgroup group g c count 2 streams k >`, `xpending k g`, `xpending k g - + 10`, `xinfo groups k`, `xreadgroup group g d streams k >`, `xreadgroup group g d streams k >`, `xpending k g`, `xreadgroup group g c streams k 0`, `xreadgroup group g c streams k 1`, `xreadgroup group g c streams k 9`, `xreadgroup group g e streams k 0`, `xreadgroup group g c count 1 streams k 0`, `xpending k g - + 10`, `xpending k g - + 10 c`, `xpending k g - + 10 none`, `xpending k g 2 (4 10`, `xpending k g - + 1`, `xpending k g - + 0`, `xpending k g - + -1`,
		`xinfo stream k full`, `xack k g 1`, `xack k g 1 2 9`, `xack k g x`, `xack k none x`, `xack none g x`, `xack k g`, `xpending k g`, `xdel k 3`, `xreadgroup group g d streams k 0`, `xinfo groups k`, `xgroup delconsumer k g d`, `xpending k g`, `xgroup setid k g 0`, `xreadgroup group g c noack streams k >`, `xpending k g`, `xgroup setid k g 0`, `xreadgroup group g c streams k >`, `xgroup setid k g 0`, `xreadgroup group g d streams k >`, `xpending k g`, `xinfo stream k full count 1`, `xinfo stream k full count 0`, `xinfo stream k full count -1`, `xgroup destroy k g`, `xreadgroup group g c streams k >`,
		`xreadgroup group g c streams k $`, `xgroup create k g $`, `xreadgroup group g c streams k $`, `xreadgroup group g c streams k x`, `xreadgroup group g c block 1 streams k >`, `xreadgroup group g streams k >`, `xreadgroup count 1 count 1 streams k >`, `xreadgroup group g c streams k none > >`, `xreadgroup group g c foo streams k >`, `set s v`, `xreadgroup group g c streams s >`, `xack s g 1`, `xpending s g`, `xpending k none`, `xpending none g`, `xpending k g -`, `xpending k g - +`, `xpending k g x + 1`, `xpending k g - + x`, `xpending k g idle 1 - +`, `xpending k g idle x - + 1`, `xpending k g idle 0 - + 10 c`, `xpending k g idle 100000 - + 10`,
	},
	"groups of several streams": {
		`xadd k 1 a 1`, `xadd k 2 b 2`, `xadd l 1 a 1`, `xgroup create k g 0`, `xgroup create l g 0`, `xreadgroup group g c count 1 streams k k > >`, `xreadgroup group g c streams k k > >`, `xgroup setid k g 0`, `xreadgroup group g c streams k l k k > > > >`, `xreadgroup group g c streams k k > >`, `xgroup setid l g 0`, `xpending k g`, `xadd k 3 c 3`, `xreadgroup group g c streams k l > >`, `xreadgroup group g c streams k l > >`,
		`xadd l 2 b 2`, `xreadgroup group g c streams k l > >`, `xreadgroup group g d streams k l 0 >`, `xsetid l 9`, `xreadgroup group g c streams l >`, `xadd l 10 c 3`, `xadd l 11 d 4`, `xdel l 11`, `xreadgroup group g c streams k l > >`, `xreadgroup group g c streams k l 1 1`,
	},
	"claim": {
		`xclaim k g c 0 1`, `xadd k 1 a 1`, `xadd k 2 b 2`, `xadd k 3 c 3`, `xgroup create k g 0`, `xreadgroup group g c streams k >`, `xclaim k g d 0 1`, `xclaim k g d 0 1 2 2 justid`, `xclaim k g d 100000 3`, `xclaim k g d 0 9`, `xclaim k g d 0 1 retrycount 7`, `xclaim k g d 0 1 retrycount 7 idle 100000 justid`, `xclaim k g c 50000 1`, `xpending k g - + 10`, `xclaim k g d x 1`, `xclaim k g d -1 1`, `xclaim k g d 0 1 foo`, `xclaim k g d 0 x`, `xclaim k g d 0 1 idle x`, `xclaim k g d 0 1 time x`, `xclaim k g d 0 1 retrycount x`, `xclaim k g d 0 1 lastid x`, `xclaim k g d 0 1 time 5 lastid 2`,
		`xack k g 1`, `xclaim k g d 0 1`, `xclaim k g d 0 1 force`, `xclaim k g e 0 1 force justid`, `xpending k g - + 10`, `xdel k 2`, `xclaim k g d 0 2`, `xclaim k g d 0 2 force`, `xpending k g`, `xclaim k none d 0 1`, `xclaim none g d 0 1`, `xclaim k g d 0 3 lastid 8`, `xinfo groups k`,
		`xautoclaim k g e 0 0`, `xautoclaim k g e 0 - count 1`, `xautoclaim k g d 0 (1 justid`, `xautoclaim k g d 100000 0`, `xautoclaim k g d 0 9`, `xautoclaim k g d x 0`, `xautoclaim k g d 0 x`, `xautoclaim k g d 0 0 count 0`, `xautoclaim k g d 0 0 count x`, `xautoclaim k g d 0 0 foo`, `xautoclaim k none d 0 0`, `xautoclaim none g d 0 0`, `xdel k 1`, `xautoclaim k g d 0 0 count 1`, `xautoclaim k g d 0 0`, `xpending k g`, `set s v`, `xclaim s g c 0 1`, `xautoclaim s g c 0 0`,
	},
	"many pending": {
		`eval "for i = 1, 250 do redis.call('xadd', KEYS[1], i .. '-1', 'f', i) end" 1 k`, `xgroup create k g 0`, `xreadgroup group g c count 230 streams k >`, `xack k g 50-1 100-1`,
		`xpending k g - + 3 c`, `xpending k g 101 + 100 c`, `xpending k g - + 205 c`, `xpending k g - + 999 c`, `xpending k g 99 101 9 c`, `xpending k g - + 999`, `xinfo stream k full count 0`, `xgroup delconsumer k g c`, `xpending k g`,
	},
	"as a key": {
		`xadd k 1 a 1`, `xgroup create k g 0`, `xreadgroup group g c streams k >`, `dump k`, `copy k l`, `xinfo stream l full`, `xadd l 2 b 2`, `xlen k`, `rename l m`, `xrange m - +`, `expire m 1000`, `ttl m`, `xadd m 3 c 3`, `ttl m`, `persist m`, `ttl m`, `scan 0 type stream`, `pexpire m -1`, `exists m`, `xadd m 1 a 1`, `xlen m`, `object encoding m`, `unlink m`, `xadd k 9 a 1 `, `lpush k a`, `hset k f v`, `sort k`, `object freq k`, `set k v`, `xlen k`, `eval "return redis.call('xadd', KEYS[1], '5-1', 'f', 'v')" 1 q`, `xrange q - +`,
		`eval "return redis.call('xread', 'block', '0', 'streams', KEYS[1], '0')" 1 q`, `eval "return redis.call('xread', 'streams', KEYS[1], '0')" 1 q`,
	},
}

var streamDifferences = []Difference{
	{Setup: []string{`xadd k 5 f v`}, Line: `eval "return #redis.call('xread', 'streams', KEYS[1], '+')" 1 k`,
		Ours: ":1", Redis: "-ERR Invalid stream ID",
		Reason: "Redis 7.4 reads the last entry; testdata/streams.txt has the replies of a newer Redis"},
	{Line: `xread streams k l 0`, Ours: "-ERR Unbalanced 'xread' list", Redis: "-ERR Unbalanced XREAD list", Reason: "Redis 8's text"},
	{Line: `xreadgroup group g c streams k l 0`, Ours: "-ERR Unbalanced 'xreadgroup' list", Redis: "-ERR Unbalanced XREAD list", Reason: "Redis 7.2's text"},
	{Setup: []string{`xadd k 5 f v`, `xdel k 5`}, Line: `xsetid k 4`, Ours: "-ERR The ID specified in XSETID is smaller than current max_deleted_entry_id", Redis: "+OK",
		Reason: "Redis 7.2 refuses that, 7.0 doesn't"},
}

// streamTemplates have these placeholders besides the shared ones: %i an id, %j an id to add, %t how to
// trim, %h a group, %u a consumer, %s and %e ends of a range, %c COUNT, %b an option of XCLAIM, %x ids.
// MINID isn't used with ~, because what that removes depends on how Redis has grouped the entries.
const streamTemplates = `xadd %k %j %v %v|xadd %k %j %v %v|xadd %k %j %v %v %v %v|xadd %k %t %j %v %v|xadd %k %t %j %v %v|xadd %k nomkstream %j %v %v|xlen %k|xrange %k %s %e %c|xrevrange %k %e %s %c|xrange %k - +|xdel %k %x|xdel %k %i|xtrim %k %t|xtrim %k %t|xsetid %k 9|xread %c streams %k %i|xread %c streams %k %k %i %i|xgroup create %k %h %i|xgroup create %k %h 0 mkstream|xgroup setid %k %h %i|xgroup destroy %k %h|xgroup createconsumer %k %h %u|xgroup delconsumer %k %h %u|xreadgroup group %h %u %c streams %k >|xreadgroup group %h %u %c streams %k >|xreadgroup group %h %u %c streams %k >|xreadgroup group %h %u noack streams %k >|xreadgroup group %h %u %c streams %k %i|xack %k %h %x|xack %k %h %i|xpending %k %h|xpending %k %h %s %e 10|xpending %k %h %s %e 2 %u|xclaim %k %h %u 0 %x %b|xclaim %k %h %u 0 %i %b %b|xautoclaim %k %h %u 0 %s %c|xautoclaim %k %h %u 0 0 justid|xinfo stream %k|xinfo stream %k full|xinfo groups %k|xinfo consumers %k %h|dump %k|copy %k %k replace|rename %k %k|del %k|expire %k 1000|set %k %v`

var streamDomains = map[byte][]string{
	'k': {"a", "a", "a", "b"},
	'v': {"", "x", "y", "hello", "12", "\r\n\xff"},
	'j': {"0-*", "1-*", "2-*", "3-*", "3-*", "4-*", "4-*", "5-*", "5-*", "6", "7-3", "x"},
	'i': {"0", "1", "2", "3-1", "4", "5-2", "6", "7-3", "9", "x"},
	's': {"-", "-", "0", "2", "(3-1", "4-1", "(", "+"},
	'e': {"+", "+", "3", "(5-1", "6", "-", "9"},
	'x': {"0-1 1-0 1-1 2-0", "3-0 3-1 3-2", "4-0 4-1 4-2 4-3", "5-0 5-1 5-2", "6 7-3", "1-0"},
	't': {"maxlen 3", "maxlen 5", "maxlen 0", "maxlen ~ 2", "maxlen ~ 0", "minid 3", "minid 4-2", "maxlen ~ 2 limit 2", "maxlen x"},
	'h': {"g", "g", "g", "h"},
	'u': {"c", "d", "ü\xff"},
	'c': {"", "", "count 1", "count 2", "count 10"},
	'b': {"", "", "force", "justid", "retrycount 3", "lastid 5", "idle 7000000"},
}

// sameStreamTexts ignores that Redis 7.2 has another text for keys without an id than 7.0.
func sameStreamTexts(_ [][]byte, got, want []byte) bool {
	const unbalanced = "-ERR Unbalanced "
	return strings.HasPrefix(string(got), unbalanced) && strings.HasPrefix(string(want), unbalanced)
}

// streamSlack is the allowed difference in ms between times that two servers report.
const streamSlack = 60_000

// newerStreamFields are the fields of XINFO that Redis 7.0 lacks or miscounts after trimming, and those
// about Redis's memory. TestGroupLag of package command has a later Redis's counts.
var newerStreamFields = map[string]bool{
	"inactive": true, "active-time": true, "entries-read": true, "lag": true, "radix-tree-keys": true, "radix-tree-nodes": true,
}

// sameStreamTimes compares replies of XINFO and XPENDING. Times since 1970 or since a delivery may differ
// by streamSlack.
func sameStreamTimes(_ [][]byte, got, want []byte) bool {
	a, _ := parseReply(got)
	b, _ := parseReply(want)
	return sameButTimes(comparableFields(a), comparableFields(b))
}

func sameButTimes(a, b node) bool {
	if a.kind != b.kind || len(a.parts) != len(b.parts) {
		return false
	}
	if a.parts == nil && a.text != b.text {
		return false
	}
	for i := range a.parts {
		x, y := a.parts[i], b.parts[i]
		// The time is before the number of deliveries, or after its name.
		timed := x.kind == ':' && (len(a.parts) <= 4 && i == len(a.parts)-2 || i > 0 && (a.parts[i-1].text == "idle" || a.parts[i-1].text == "seen-time"))
		if timed {
			n, _ := strconv.ParseInt(x.text, 10, 64)
			m, _ := strconv.ParseInt(y.text, 10, 64)
			if y.kind != ':' || max(n-m, m-n) > streamSlack {
				return false
			}
			continue
		}
		if !sameButTimes(x, y) {
			return false
		}
	}
	return true
}

// comparableFields removes the fields that can't be compared, and consumers without pending entries:
// Redis 7.2 also creates a consumer that asks for entries and gets none, 7.0 doesn't.
func comparableFields(n node) node {
	var parts []node
	for i := 0; i < len(n.parts); i++ {
		name, value := n.parts[i].text, node{}
		if i+1 < len(n.parts) {
			value = n.parts[i+1]
		}
		if newerStreamFields[name] || name == "consumers" && value.kind == ':' {
			i++
			continue
		}
		if !isIdleConsumer(n.parts[i]) {
			parts = append(parts, comparableFields(n.parts[i]))
		}
	}
	if n.parts = parts; strings.IndexByte("*%", n.kind) >= 0 {
		n.text = "" // the number of parts
	}
	return n
}

func isIdleConsumer(n node) bool {
	fields := map[string]string{}
	for i := 0; i+1 < len(n.parts); i += 2 {
		fields[n.parts[i].text] = n.parts[i+1].text
	}
	_, group := fields["last-delivered-id"]
	return !group && fields["name"] != "" && (fields["pending"] == "0" || fields["pel-count"] == "0")
}

// sameCreation ignores whether XGROUP CREATECONSUMER found the consumer; see comparableFields.
func sameCreation(args [][]byte, got, want []byte) bool {
	return strings.EqualFold(string(args[1]), "createconsumer") && got[0] == ':' && want[0] == ':'
}
