package drills

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/redis/go-redis/v9"
)

const (
	// briefLife is the time to live of locks, and of some other keys. It is shorter than a switch.
	briefLife = 900 * time.Millisecond
	// shortLife is the usual time to live. Pauses between procedures exceed it.
	shortLife = 15 * time.Second
)

// names returns all keys that the application uses.
func (d *drill) names() (all []name) {
	for db := range d.databases {
		for _, table := range []string{"session", "booking", "counter", "queue", "orders"} {
			for i := range 6 / d.databases {
				all = append(all, name{db, fmt.Sprint(table, ":", i)})
			}
		}
	}
	return all
}

// work lets the application write up to n times.
func (d *drill) work(n int) {
	for range n/2 + d.rng.IntN(n/2+1) {
		pass(20 * time.Millisecond)
		if !d.write(d.primary, pick(d, d.names()...)) {
			d.Fatalf("%s is closed to clients", d.primary)
		}
	}
}

// counter returns one of the keys that grant numbers.
func (d *drill) counter() name {
	return pick(d, slices.DeleteFunc(d.names(), func(n name) bool { return n.table() != "counter" })...)
}

// write sends one transaction, and gives it to the model if it is acknowledged. It returns false if the
// cluster is closed.
func (d *drill) write(c *cluster, n name) (written bool) {
	if d.keys[n], written = d.send(c, c.clients[n.db], n, d.keys[n]); written && d.unsent == nil {
		d.trail[n] = append(d.trail[n], d.keys[n])
	}
	return written
}

// send changes a key that has a given state, and returns its state afterwards. Nothing is written if the cluster is
// closed, or the client has watched the key and that has changed.
func (d *drill) send(c *cluster, client redis.Cmdable, n name, was state) (s state, written bool) {
	s = was
	if time.Now().UnixMilli() == s.expireAt {
		pass(time.Millisecond) // the key may or may not exist in its last millisecond
	}
	s.written = d.next()
	commands := d.compose(n, &s)
	replies, err := client.TxPipelined(d.ctx, func(p redis.Pipeliner) error {
		for _, args := range commands {
			p.Do(d.ctx, args...)
		}
		return nil
	})
	if d.refused(err) || errors.Is(err, redis.TxFailedErr) {
		return was, false
	}
	d.tell("%s, database %d: %v", c, n.db, commands)
	d.must(err)
	got, want := fmt.Sprint(replies[0].(*redis.Cmd).Val()), s.fields[""].value
	if commands[0][0] == "incrby" && got != want {
		d.Fatalf("%s grants the value %s of %s, want %s", c, got, n, want)
	}
	return s, true
}

// compose returns commands that change a key, and changes its state likewise.
func (d *drill) compose(n name, s *state) [][]any {
	if s.exists() && d.oneIn(8) {
		s.remove()
		return [][]any{{"del", n.key}}
	}
	value := strconv.Itoa(s.written)
	deadline := time.Now().Add(pick(d, briefLife, shortLife, shortLife, 4*shortLife, 100*time.Hour)).UnixMilli()
	switch n.table() {
	case "session":
		return visit(n.key, s, value, deadline)
	case "booking":
		if s.exists() && s.expireAt != 0 {
			s.expire(0)
			return [][]any{{"persist", n.key}}
		}
		s.remove()
		s.set("", value)
		s.expire(deadline)
		return [][]any{{"set", n.key, value, "pxat", deadline}}
	case "counter":
		if !s.exists() && s.expireAt != 0 {
			s.replaced = s.written
			s.fields = nil
			s.expire(0)
		}
		count, _ := strconv.Atoi(s.fields[""].value)
		s.set("", strconv.Itoa(count+s.written))
		return [][]any{{"incrby", n.key, value}}
	case "queue":
		if s.exists() && d.oneIn(2) {
			s.items = s.items[1:]
			return [][]any{{"lpop", n.key}}
		}
		s.push(value)
		return [][]any{{"rpush", n.key, value}}
	}
	return d.order(n.key, s, value+"-0")
}

// visit begins a session, or lets its expiry slide.
func visit(key string, s *state, value string, deadline int64) [][]any {
	hset, fields := []any{"hset", key}, []string{"seen"}
	if !s.exists() {
		fields = append(fields, "user", "cart")
	}
	for _, f := range fields {
		hset = append(hset, f, value)
		s.set(f, value)
	}
	s.expire(deadline)
	return [][]any{hset, {"pexpireat", key, deadline}}
}

// order adds an entry to a stream, or lets its group read or acknowledge one.
func (d *drill) order(key string, s *state, id string) [][]any {
	switch {
	case s.acked < s.read && d.oneIn(3):
		s.acked++
		return [][]any{{"xack", key, "workers", s.items[s.acked-1]}}
	case s.read < len(s.items) && d.oneIn(2):
		s.read++
		return [][]any{{"xreadgroup", "group", "workers", "w", "count", 1, "streams", key, ">"}}
	}
	commands := [][]any{{"xadd", key, id, "paid", id}}
	if !s.exists() {
		commands = append(commands, []any{"xgroup", "create", key, "workers", 0})
	}
	s.push(id)
	return commands
}

// read returns a key as a cluster's clients see it.
func (d *drill) read(c *cluster, n name) (s state) {
	client := c.clients[n.db]
	at := sure(client.Do(d.ctx, "pexpiretime", n.key).Int64())(d)
	if at == -2 {
		return s
	}
	s.expireAt = max(at, 0)
	switch n.table() {
	case "session":
		for f, value := range sure(client.HGetAll(d.ctx, n.key).Result())(d) {
			s.set(f, value)
		}
	case "queue":
		s.items = sure(client.LRange(d.ctx, n.key, 0, -1).Result())(d)
	case "orders":
		for _, entry := range sure(client.XRange(d.ctx, n.key, "-", "+").Result())(d) {
			s.push(fmt.Sprint(entry.Values["paid"]))
		}
		s.read = -1 // without the group
		for _, group := range sure(client.XInfoGroups(d.ctx, n.key).Result())(d) {
			s.read = slices.Index(s.items, group.LastDeliveredID) + 1
			s.acked = s.read - int(group.Pending)
		}
	default:
		if value, err := client.Get(d.ctx, n.key).Result(); !errors.Is(err, redis.Nil) {
			s.set("", sure(value, err)(d))
		}
	}
	return s
}
