package conformance

import "strings"

// sorts are not mixed with other families. In Redis 7.0 an out-of-range score in any command makes
// a later SORT answer that scores can't be converted, because SORT doesn't clear errno before
// strtod.
var sorts = family{name: "sort", alone: true, cases: sortCases, templates: sortTemplates, domains: sortDomains, options: "lo", differences: sortDifferences}

var sortCases = map[string][]string{
	"numbers": {
		`sort k`, `sort`, `sort_ro`, `sort_ro k`, `rpush k 3 -1 2 10 1 2`, `sort k`, `sort k desc`, `sort k asc`, `SORT k DESC ASC`, `sort k limit 1 2`, `sort k limit 0 0`, `sort k limit -3 2`, `sort k limit 4 10`, `sort k limit 6 1`, `sort k limit 100 1`, `sort k limit 2 -1`, `sort k limit 0 -5`,
		`sort k limit 9223372036854775807 9223372036854775807`, `sort k limit -9223372036854775808 -9223372036854775808`, `sort k desc limit 0 3`, `sort k limit x 1`, `sort k limit 1 x`, `sort k limit 1`, `sort k limit`, `sort k foo`, `sort k desc foo`, `sort_ro k desc limit 1 3`, `lrange k 0 -1`,
		`rpush f 1.5 -1e3 inf 0x10 -inf 1e-5 " 7" ""`, `sort f`, `sort f desc`, `rpush f x`, `sort f`, `sort f limit 0 1`, `sort f desc store g`, `exists g`, `rpush n nan`, `sort n`, `rpush p "1 "`, `sort p`, `rpush q " "`, `sort q`, `rpush z "1\x00x" 0`, `sort z`,
		`rpush same 1.0 1 01 +1 1.00`, `sort same`, `sort same desc`, `sadd s 5 3 9 1`, `sort s`, `sort s desc limit 1 2`, `zadd y 1 30 2 20 3 10`, `sort y`, `sort y desc`,
	},
	"alpha": {
		`rpush k b a c aa "" B 10 9`, `sort k`, `sort k alpha`, `sort k alpha desc`, `sort k alpha limit 2 3`, `sort k desc alpha limit 2 3`, `sort_ro k alpha`, `sadd s x z y`, `sort s`, `sort s alpha`, `sort s alpha desc`, `zadd z 1 y 2 x 3 w`, `sort z alpha`, `sort z alpha desc limit 0 1`, `rpush e "a\xff" "a\x80" "a"`, `sort e alpha store d`, `lrange d 0 -1`,
	},
	"by": {
		`rpush k a b c d`, `mset w_a 3 w_b 1 w_c 2`, `sort k by w_*`, `sort k by w_* desc`, `sort k by w_* limit 1 2`, `sort k by w_* alpha`, `sort k by w_* alpha desc`, `sort k by none_*`, `sort k by none_* desc`, `sort k by none_* alpha`, `set w_d x`, `sort k by w_*`, `sort k by w_* alpha`, `sort k by w_* store d`, `exists d`, `sort k by`, `sort_ro k by w_* alpha`,
		`rpush w_e 1`, `rpush k e`, `sort k by w_* alpha`, `set w_d 0`, `sort k by w_*`, `hset h_a f 2 g 9`, `hset h_b f 3`, `hset h_c f 1`, `sort k by h_*->f`, `sort k by h_*->g`, `sort k by h_*->`, `sort k by h_*->f alpha`, `sort k by h_*`, `sort k by w_*->f`, `sort k by * alpha`, `set a 9`, `set b 8`, `sort k by *`, `set "a->" 1`, `sort k by *->`,
		`sort k by nosort`, `sort k by nosort desc`, `sort k by nosort limit 1 2`, `sort k by nosort desc limit 1 2`, `sort k by nosort limit 9 2`, `sort k by nosort desc limit 3 9`, `sort k by nosort by w_*`, `sort k by w_* by nosort`, `sort k by w_* by h_*->f`, `sort k by "" desc`,
		`zadd z 3 a 1 b 2 c`, `sort z by nosort`, `sort z by nosort desc`, `sort z by nosort limit 1 1`, `sort z by nosort desc limit 0 1`, `sort z by nosort desc limit 1 5`, `sort z by nosort limit 3 5`, `sort z by w_*`, `sort z`, `sadd s c a b`, `sort s by nosort store d`, `lrange d 0 -1`, `sort s by nosort desc store d`, `lrange d 0 -1`, `sort s by w_* desc`,
	},
	"get": {
		`rpush k 2 1 3`, `mset o_1 one o_2 two`, `sort k get o_*`, `sort k get #`, `sort k get # get o_*`, `sort k get o_* get # get nothing`, `sort k get`, `sort k get o_* limit 0 2`, `hset h_1 f x`, `hset h_3 f y`, `sort k get h_*->f`, `sort k get h_*->g`, `sort k get h_*->`, `sort k get h_*`, `sort k get o_*->f`, `sort k get ## get *#`, `sort k get ""`,
		`sort k by nosort get # get o_*`, `sort k desc get o_*`, `sort none get # get o_*`, `sort_ro k get o_* get #`, `rpush o_3 x`, `sort k get o_*`, `sort k by nosort get h_*->f->g`, `hset h_1 "f->g" deep`, `sort k get h_*->f->g`, `setbit o_3x 1 1`, `rpush b 3x`, `sort b alpha get o_*`,
	},
	"store": {
		`rpush k 2 1 3`, `sort k store d`, `type d`, `lrange d 0 -1`, `sort k desc store d`, `lrange d 0 -1`, `sort k limit 0 0 store d`, `exists d`, `sort none store d`, `sort k store k`, `lrange k 0 -1`, `set d v ex 100`, `sort k store d`, `ttl d`, `lrange d 0 -1`, `expire d 100`, `sort k store d`, `ttl d`, `sort none store d`, `exists d`,
		`mset o_1 one o_2 two`, `sort k get o_* get # store d`, `lrange d 0 -1`, `sort k get none_* store d`, `lrange d 0 -1`, `sort k store`, `sort k store x store y`, `exists x y`, `sort_ro k store d`, `sort k store d foo`, `zadd z 2 a 1 b`, `sort z by nosort store d`, `lrange d 0 -1`, `sort z alpha store z`, `lrange z 0 -1`, `lpush d x`, `rpop d`, `lindex d 1`,
	},
	"wrong type": {
		`set s v`, `hset h f v`, `sort s`, `sort h`, `sort_ro s`, `sort s by`, `sort s limit x 1`, `sort s store d`, `sort h by nosort`, `sort s foo`, `rpush e 1`, `pexpireat e 1`, `sort e`, `sort e store d`, `exists d`,
	},
	"keys": {
		`command getkeys sort k`, `command getkeys sort k store d`, `command getkeys sort k by x* get y* store z store w`, `command getkeys sort k limit 1 2 store d`, `command getkeys sort k desc alpha store d`, `command getkeys sort_ro k by x* get y*`,
	},
}

var sortDifferences = []Difference{
	{Setup: []string{`rpush k 2 1`}, Line: `command getkeys sort k store get store x`, Ours: "*2\r\n$1\r\nk\r\n$1\r\nx\r\n", Redis: "*2\r\n$1\r\nk\r\n$3\r\nget\r\n",
		Reason: "a key named as an option: Redis's finder of keys skips the option's argument, while SORT itself stores to x"},
}

// sortTemplates use the lists l and m, the set s and the sorted set z. %k is one of them. The
// templates avoid orders that Redis leaves undefined: of sets without a sort order, and of elements
// whose weights have the same text.
var sortTemplates = strings.Join([]string{
	`rpush l %v`, `lpush l %v %v`, `rpush m %v`, `lpop l`, `sadd s %v`, `sadd s %v %v`, `srem s %v`, `zadd z %i %v`, `zadd z %i %v`, `zrem z %v`, `set w_1 %i`, `set w_2 %i`, `set w_x %i`, `hset h_1 f %i`, `hset h_2 f %v`, `hset h_x g %i`, `del w_1`,
	`sort %k`, `sort %k %o`, `sort %k %o %l`, `sort %k alpha %o %l`, `sort %k alpha %o %l store m`, `sort %k by w_* %o %l`, `sort %k by h_*->f %o`, `sort l by nosort %o %l`, `sort z by nosort %o %l`, `sort l by w_* alpha`, `sort l by w_* alpha desc`,
	`sort %k get # get w_* %o %l`, `sort %k by w_* get h_*->f get h_*->g %l`, `sort %k store m`, `sort %k by w_* get w_* store m %l`, `sort l by nosort %l store l`, `sort s by nosort store m`, `sort_ro %k %o alpha`, `lrange m 0 -1`, `set w_3 x`, `del m`,
}, "|")

var sortDomains = map[byte][]string{
	'k': {"l", "l", "s", "z", "m", "none"},
	'v': {"1", "2", "3", "x", "-1", "10", "1.5", "1", "2", "3"},
	'i': {"0", "1", "2", "-5", "3.5", "1e3"},
	'l': {"", "", "limit 0 2", "limit 1 3", "limit -1 1", "limit 1 -1", "limit 9 9", "limit x 1"},
	'o': {"", "asc", "desc", "desc", "desc asc"},
}
