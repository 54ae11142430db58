#!/bin/sh
# Makes the dumps in this directory again, with Redis 8.8 and Valkey 9:
#
#     sh make.sh PATH/redis-server PATH/valkey-server
#
# Both servers get the same keys. NAME.rdb is the saved file, and NAME.dump has a line "KEY HEX" with
# the DUMP payload of each key in database 0. foreign.rdb has what ZanKV can't take.
set -eu
here=$(cd "$(dirname "$0")" && pwd)
work=$(mktemp -d)
trap 'cli shutdown nosave 2>/dev/null || true; rm -r "$work"' EXIT

cli() { redis-cli -e -s "$work/socket" "$@"; }
run() { while read -r line; do eval "cli $line" >/dev/null </dev/null; done; }

start() {
	rm -f "$work/dump.rdb"
	"$1" --port 0 --unixsocket "$work/socket" --dir "$work" --save '' --databases 17 >"$work/log" &
	until cli ping >/dev/null 2>&1; do sleep 0.1; done
}

# finish NAME saves the file and ends the server.
finish() {
	cli shutdown save
	wait
	cp "$work/dump.rdb" "$here/$1.rdb"
}

payloads() {
	for key in $(cli keys '*' | sort); do
		echo "$key $(cli --raw dump "$key" | head -c -1 | od -An -v -tx1 | tr -d ' \n')"
	done >"$here/$1.dump"
}

common() {
	run <<-'END'
		set string v pxat 4102444800000
		rpush list a 1
		sadd set a
		zadd zset 1.5 a
		hset hash a 1
		hset fields a 1 b 2
		hpexpireat fields 4102444800000 fields 1 a
		hset table a 1 b $(printf %070d 0)
		hpexpireat table 4102444800001 fields 1 a
		xadd stream 1-1 f v
		xadd stream 2-1 f w
		xgroup create stream g 0
		xreadgroup group g c streams stream '>'
		function load "$(printf '#!lua name=lib\nredis.register_function("seven", function() return 7 end)')"
		-n 1 set string one
		-n 15 rpush list fifteen
	END
}

start "$1"
common
run <<-'END'
	copy stream released
	xnack released g fail ids 1 1-1
	xadd produced 4102444800000-0 f v
	xadd produced idmp producer message '*' f w
END
payloads redis8
finish redis8

start "$2"
common
payloads valkey9
finish valkey9

start "$1"
run <<-'END'
	set string v
	arset array 0 short 1 3.5 'a string that is not short'
	arinsert inserted x
	vadd vectors values 2 1 1 e
	-n 1 set string one
	-n 16 set string sixteen
END
finish foreign
