package psync

import (
	"encoding/binary"
	"fmt"
	"strconv"

	"github.com/zankv/zankv/cdc/event"
)

// command appends a command as clients send it.
func command(dst []byte, name string, args ...[]byte) []byte {
	dst = append(strconv.AppendInt(append(dst, '*'), int64(1+len(args)), 10), "\r\n"...)
	dst = argument(dst, []byte(name))
	for _, arg := range args {
		dst = argument(dst, arg)
	}
	return dst
}

func argument(dst, arg []byte) []byte {
	dst = append(strconv.AppendInt(append(dst, '$'), int64(len(arg)), 10), "\r\n"...)
	return append(append(dst, arg...), "\r\n"...)
}

func number[T ~int | ~int64 | ~uint64](n T) []byte { return strconv.AppendInt(nil, int64(n), 10) }

// change appends the commands for a mutation. It returns errAnew if there are none for it.
func change(dst []byte, m *event.Mutation, alone bool) ([]byte, error) {
	switch m.Op {
	case event.OpSet, event.OpValue:
		if m.Type == event.TypeJSON {
			return document(dst, m), nil
		}
		args := [][]byte{m.Key, m.Value}
		if m.ExpireAt != 0 {
			args = append(args, []byte("PXAT"), number(m.ExpireAt))
		}
		return command(dst, "SET", args...), nil
	case event.OpDel, event.OpExpire:
		return command(dst, "DEL", m.Key), nil
	case event.OpExpireAt:
		return command(dst, "PEXPIREAT", m.Key, number(m.ExpireAt)), nil
	case event.OpPersist:
		return command(dst, "PERSIST", m.Key), nil
	case event.OpRange:
		if alone && len(m.Key) == 0 && len(m.Value) == 0 {
			return command(dst, "FLUSHDB"), nil
		}
		return dst, errAnew
	}
	if !m.Op.OnElements() {
		return dst, fmt.Errorf("%w: %s", errAnew, m.Op)
	}
	// Without a key before, the client has none either. An expired one may still be there.
	begins := m.Whole || !m.Before.Exists || m.Before.Type != m.Type || m.Before.Generation != m.Generation
	if begins && (m.Whole || m.Before.Exists) {
		dst = command(dst, "DEL", m.Key)
	}
	dst, err := elements(dst, m, begins)
	if err == nil && begins && m.ExpireAt != 0 {
		dst = command(dst, "PEXPIREAT", m.Key, number(m.ExpireAt))
	}
	return dst, err
}

// plain are the ops whose command has the elements as arguments.
var plain = map[event.Op]struct {
	command string
	args    func(e *event.Element) [][]byte
}{
	event.OpHSet: {"HSET", func(e *event.Element) [][]byte { return [][]byte{e.Sub, e.Value} }},
	event.OpHDel: {"HDEL", sub},
	event.OpSAdd: {"SADD", sub},
	event.OpSRem: {"SREM", sub},
	event.OpZAdd: {"ZADD", func(e *event.Element) [][]byte {
		return [][]byte{strconv.AppendFloat(nil, e.Score, 'g', -1, 64), e.Sub}
	}},
	event.OpZRem:  {"ZREM", sub},
	event.OpLPush: {"LPUSH", func(e *event.Element) [][]byte { return [][]byte{e.Value} }},
	event.OpRPush: {"RPUSH", func(e *event.Element) [][]byte { return [][]byte{e.Value} }},
}

func sub(e *event.Element) [][]byte { return [][]byte{e.Sub} }

const (
	// insert puts an item into a list at an index. Redis has only a command that looks for the item
	// beside it, which may be there several times.
	insert = `local i = tonumber(ARGV[1])
if i == 0 then return redis.call('LPUSH', KEYS[1], ARGV[2]) end
local before = redis.call('LINDEX', KEYS[1], i - 1)
redis.call('LSET', KEYS[1], i - 1, ARGV[3])
redis.call('LINSERT', KEYS[1], 'AFTER', ARGV[3], ARGV[2])
return redis.call('LSET', KEYS[1], i - 1, before)`
	// Redis inserts and removes list items by value, and our events by index. So the item at the index
	// is first set to mark, a value that no client uses.
	mark = "\x00zankv:psync:5f0b8ad2c7414ee39d0c1b6f5a7f2e64\x00"
)

func elements(dst []byte, m *event.Mutation, begins bool) ([]byte, error) {
	if p, ok := plain[m.Op]; ok {
		if len(m.Elements) == 0 {
			return dst, nil
		}
		args := [][]byte{m.Key}
		for i := range m.Elements {
			args = append(args, p.args(&m.Elements[i])...)
		}
		dst = command(dst, p.command, args...)
		if m.Op == event.OpHSet {
			dst = expiries(dst, m)
		}
		return dst, nil
	}
	switch m.Op {
	case event.OpLPop:
		return command(dst, "LPOP", m.Key, number(len(m.Elements))), nil
	case event.OpRPop:
		return command(dst, "RPOP", m.Key, number(len(m.Elements))), nil
	case event.OpLSet:
		for i := range m.Elements {
			dst = command(dst, "LSET", m.Key, number(m.Elements[i].Index), m.Elements[i].Value)
		}
		return dst, nil
	case event.OpLInsert:
		for i := range m.Elements {
			dst = command(dst, "EVAL", []byte(insert), []byte("1"), m.Key, number(m.Elements[i].Index), m.Elements[i].Value, []byte(mark))
		}
		return dst, nil
	case event.OpLRem:
		for i := range m.Elements {
			dst = command(dst, "LSET", m.Key, number(m.Elements[i].Index), []byte(mark))
		}
		return command(dst, "LREM", m.Key, []byte("0"), []byte(mark)), nil
	case event.OpBits:
		return bits(dst, m), nil
	case event.OpXSet:
		return stream(dst, m, begins)
	}
	return dst, fmt.Errorf("%w: %s", errAnew, m.Op)
}

// expiries sets when fields expire. HSET has taken their expiry away.
func expiries(dst []byte, m *event.Mutation) []byte {
	for i := range m.Elements {
		if e := &m.Elements[i]; e.Score != 0 {
			dst = command(dst, "HPEXPIREAT", m.Key, number(int64(e.Score)), []byte("FIELDS"), []byte("1"), e.Sub)
		}
	}
	return dst
}

// bits writes whole segments of a bitmap.
func bits(dst []byte, m *event.Mutation) []byte {
	for i := range m.Elements {
		e := &m.Elements[i]
		at := uint64(binary.BigEndian.Uint32(e.Sub)) * event.SegmentBytes
		if at >= m.Count {
			continue
		}
		segment := make([]byte, min(event.SegmentBytes, m.Count-at))
		copy(segment, e.Value)
		dst = command(dst, "SETRANGE", m.Key, number(at), segment)
	}
	// Adding 0 to the last byte makes the string as long as it has to be.
	return command(dst, "BITFIELD", m.Key, []byte("INCRBY"), []byte("u8"), append([]byte{'#'}, number(m.Count-1)...), []byte("0"))
}

// document writes a JSON document. It can't replace a key of another type.
func document(dst []byte, m *event.Mutation) []byte {
	if m.Op == event.OpSet {
		dst = command(dst, "DEL", m.Key)
	}
	dst = command(dst, "JSON.SET", m.Key, []byte("$"), m.Value)
	if m.ExpireAt != 0 {
		dst = command(dst, "PEXPIREAT", m.Key, number(m.ExpireAt))
	}
	return dst
}
