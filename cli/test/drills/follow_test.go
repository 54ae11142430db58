package drills

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cli/internal/repair/apply"
)

// changeUsers creates or deletes a user in the primary, and loads a script there.
func (d *drill) changeUsers() {
	client, user := d.primary.clients[0], pick(d, "shop", "mailer", "intern")
	if d.users[user] {
		delete(d.users, user)
		d.must(client.Do(d.ctx, "acl", "deluser", user).Err())
	} else {
		d.users[user] = true
		d.must(client.ACLSetUser(d.ctx, user, "on", ">secret", "~*", "+@all").Err())
	}
	d.tell("the users are %v", d.users)
	d.script = sure(client.ScriptLoad(d.ctx, fmt.Sprint("return ", d.next())).Result())(d)
}

// otherUsers compares a cluster's users and scripts with the model.
func (d *drill) otherUsers(c *cluster) error {
	got := sure(c.clients[0].Do(d.ctx, "acl", "users").StringSlice())(d)
	got = slices.DeleteFunc(got, func(user string) bool { return user == "default" })
	if want := slices.Sorted(maps.Keys(d.users)); !slices.Equal(slices.Sorted(slices.Values(got)), want) {
		return fmt.Errorf("%s has the users %v, want %v", c, got, want)
	}
	if d.script != "" && !sure(c.clients[0].ScriptExists(d.ctx, d.script).Result())(d)[0] {
		return fmt.Errorf("%s lacks the last script", c)
	}
	return nil
}

// otherMaster checks that a cluster's Sentinel names the primary.
func (d *drill) otherMaster(c *cluster) error {
	if !d.sentinel {
		return nil
	}
	client := redis.NewSentinelClient(&redis.Options{
		Addr:   c.Sentinel(),
		Dialer: func(ctx context.Context, _, addr string) (net.Conn, error) { return d.office.Dial(ctx, addr) },
	})
	defer client.Close()
	named, err := client.GetMasterAddrByName(d.ctx, "default").Result()
	if err != nil || !slices.Contains(d.primary.Bound(), strings.Join(named, ":")) {
		return fmt.Errorf("the Sentinel of %s names %v, %w; want %s", c, named, err, d.primary.Bound())
	}
	return nil
}

// refused reports whether a closed cluster has refused a write. With Sentinel it may also disconnect the client.
func (d *drill) refused(err error) bool {
	if !d.sentinel || err == nil {
		return apply.Closed(err)
	}
	_, broken := errors.AsType[*net.OpError](err)
	return broken || errors.Is(err, io.EOF) || strings.Contains(err.Error(), "READONLY") || apply.Closed(err)
}

// reconnect replaces the clients, after a cluster that has closed has disconnected them.
func (d *drill) reconnect() {
	if !d.sentinel {
		return
	}
	pass(3 * time.Second)
	for _, c := range d.clusters() {
		if c.alive() {
			d.connect(c)
		}
	}
}

// publish gives the primary changefeeds, which have to follow each switch.
func (d *drill) publish(options ...string) {
	d.topic = "kafka://" + d.kafka.broker + "/" + rand.Text()
	d.createTopics(strings.Join(options, " "))
}

// removeFenced removes the changefeeds of an old primary, as their errors say. They would retain the log there.
// It may be the primary again, if a failback couldn't move the topics. removeFenced also accepts the successors' gaps.
func (d *drill) removeFenced() {
	if d.topic == "" {
		return
	}
	d.acceptGaps()
	for _, c := range []*cluster{d.standby, d.primary} {
		for _, t := range topics {
			where := " -c " + t.id + " --nodes " + c.GRPC
			query := d.run("zankv-cdc changefeed query"+where, 0, 1, 4)
			replaced := query.code != 4 && !strings.Contains(query.String(), path.Base(d.topic))
			if replaced || strings.Contains(query.String(), "has taken over") {
				d.run("zankv-cdc changefeed remove" + where)
			}
		}
	}
}
