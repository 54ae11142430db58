package etcdmeta

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/types"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cluster/meta"
)

// Usage implements meta.Gauge.
func (s *Store) Usage(ctx context.Context) (meta.Usage, error) {
	ctx, cancel := s.request(ctx)
	defer cancel()
	client, err := s.etcd(ctx)
	if err != nil {
		return meta.Usage{QuotaBytes: s.opts.QuotaBytes}, err
	}
	return s.usage(ctx, client)
}

// usage asks the members. etcd 3.5.28 to 3.5.31 and 3.6.0 to 3.6.11 show their status only to root.
func (s *Store) usage(ctx context.Context, client *clientv3.Client) (meta.Usage, error) {
	u := meta.Usage{QuotaBytes: s.opts.QuotaBytes}
	switch alarms, err := sendRepeatable(ctx, s, "list alarms", client.AlarmList); {
	case denied(err):
		u.Unasked = []string{"alarms"}
	case err != nil:
		return u, err
	default:
		for _, a := range alarms.Alarms {
			u.Alarms = append(u.Alarms, a.Alarm.String())
		}
	}
	list, err := sendRepeatable(ctx, s, "list members", client.MemberList)
	if err != nil {
		return u, err
	}
	answers := s.askMembers(ctx, client, list.Members)
	for _, m := range list.Members {
		one, a := describe(m), answers[m.ID]
		switch {
		case m.Name == "":
			one.Down = "it was added, and hasn't started"
		case a == nil:
			one.Down = "it doesn't answer at " + strings.Join(m.ClientURLs, ", ")
		case !a.led:
			one.Down = "it knows no leader"
		}
		if u.Members = append(u.Members, one); a != nil && a.bytes > u.Bytes {
			u.Bytes, u.UsedBytes = a.bytes, a.used
		}
	}
	slices.SortFunc(u.Members, func(a, b meta.Member) int { return strings.Compare(a.Name, b.Name) })
	if len(answers) == 0 {
		return u, s.unavailable("status", errors.New("no member answers"))
	}
	if u.Bytes == 0 {
		u.Unasked = append(u.Unasked, "size")
	}
	return u, nil
}

func denied(err error) bool { return errors.Is(rpctypes.Error(err), rpctypes.ErrPermissionDenied) }

// memberStatus is a member's answer. The sizes are 0 if it hides them.
type memberStatus struct {
	id          uint64
	led         bool
	bytes, used int64
}

// askMember asks the member at an address. The client's own Status would log in again for each call.
func askMember(ctx context.Context, client *clientv3.Client, address string) (*memberStatus, error) {
	conn, err := client.Dial(address)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	waits := grpc.WaitForReady(true)
	a, err := etcdserverpb.NewMaintenanceClient(conn).Status(ctx, &etcdserverpb.StatusRequest{}, waits)
	if err == nil {
		return &memberStatus{a.Header.MemberId, a.Leader != 0, a.DbSize, a.DbSizeInUse}, nil
	}
	if !denied(err) {
		return nil, err
	}
	members := etcdserverpb.NewClusterClient(conn)
	list, err := members.MemberList(ctx, &etcdserverpb.MemberListRequest{}, waits)
	if err != nil {
		return nil, err
	}
	_, err = members.MemberList(clientv3.WithRequireLeader(ctx), &etcdserverpb.MemberListRequest{})
	return &memberStatus{id: list.Header.MemberId, led: err == nil}, nil
}

func describe(m *etcdserverpb.Member) meta.Member {
	return meta.Member{Name: cmp.Or(m.Name, strconv.FormatUint(m.ID, 16)), Peers: strings.Join(m.PeerURLs, ",")}
}

// askMembers returns the status of the members that answer, by id. It asks at the configured addresses and at
// those that the members advertise, because either may miss some. It asks at all of them at once, because a
// member that is down uses up the whole timeout.
func (s *Store) askMembers(
	ctx context.Context, client *clientv3.Client, members []*etcdserverpb.Member,
) map[uint64]*memberStatus {
	addresses, wanted := slices.Clone(s.opts.Endpoints), map[uint64]bool{}
	for _, m := range members {
		if addresses = append(addresses, m.ClientURLs...); m.Name != "" {
			wanted[m.ID] = true
		}
	}
	slices.Sort(addresses)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	answers := map[uint64]*memberStatus{}
	var mu sync.Mutex
	var asking sync.WaitGroup
	for _, address := range slices.Compact(addresses) {
		asking.Go(func() {
			a, err := askMember(ctx, client, address)
			mu.Lock()
			defer mu.Unlock()
			if err == nil && wanted[a.id] {
				if answers[a.id] = a; len(answers) == len(wanted) {
					cancel()
				}
			}
		})
	}
	asking.Wait()
	return answers
}

// ReplaceMember replaces a member that is down by a new one, which is to start with an empty data directory. It
// returns the value of --initial-cluster for that start. It may be repeated.
//
// A member that has lost its disk can't return under its old id: it has forgotten its votes. peers are the new
// member's URLs. They are needed if they differ, or if an earlier call has removed the member and broken off.
func (s *Store) ReplaceMember(ctx context.Context, name string, peers []string) (string, error) {
	peers = slices.Sorted(slices.Values(peers)) // as etcd lists them
	u, err := s.Usage(ctx)
	if err != nil {
		return "", err
	}
	old, err := toReplace(u.Members, name, peers)
	if err != nil {
		return "", err
	}
	ctx, cancel := context.WithTimeout(ctx, replaceWithin)
	defer cancel()
	next := cmp.Or(strings.Join(peers, ","), old.Peers)
	members, err := s.renewMember(ctx, old.Peers, next)
	if err != nil {
		return "", fmt.Errorf("replace etcd member %s with the peer URLs %s: %w", name, next, err)
	}
	var all []string
	for _, m := range members {
		for _, url := range m.PeerURLs {
			all = append(all, cmp.Or(m.Name, name)+"="+url)
		}
	}
	slices.Sort(all)
	return strings.Join(all, ","), nil
}

// toReplace returns the member that has a name or peer URLs. Only that one may be down.
func toReplace(members []meta.Member, name string, peers []string) (old meta.Member, err error) {
	next := strings.Join(peers, ",")
	if _, err := types.NewURLs(peers); next != "" && err != nil { // before the old member is removed
		return old, fmt.Errorf("peer URLs: %w", err)
	}
	var names []string
	for _, m := range members {
		switch wanted := m.Name == name || m.Peers == next; {
		case wanted && m.Down == "":
			return old, fmt.Errorf("etcd member %s works: stop it first", m.Name)
		case wanted && old.Peers == "":
			old = m
		case m.Down != "":
			err = fmt.Errorf("etcd member %s is down too: start it first, or etcd may lose its quorum", m.Name)
		}
		names = append(names, m.Name)
	}
	if old.Peers = cmp.Or(old.Peers, next); old.Peers == "" {
		return old, fmt.Errorf("etcd has no member %.80q, only %s. If it was removed or replaced already, give its "+
			"peer URLs", name, strings.Join(names, ", "))
	}
	return old, err
}

// renewMember removes the member with the old peer URLs and adds one with the next, as far as that hasn't been
// done. It returns the members.
func (s *Store) renewMember(ctx context.Context, old, next string) ([]*etcdserverpb.Member, error) {
	ctx = clientv3.WithRequireLeader(ctx)
	for {
		list, err := s.client.MemberList(ctx)
		if err != nil {
			return nil, err
		}
		at := func(peers string) int {
			return slices.IndexFunc(list.Members, func(m *etcdserverpb.Member) bool { return describe(m).Peers == peers })
		}
		switch i := at(old); {
		case i >= 0 && (list.Members[i].Name != "" || old != next):
			_, err = s.client.MemberRemove(ctx, list.Members[i].ID)
		case at(next) < 0:
			_, err = s.client.MemberAdd(ctx, strings.Split(next, ","))
		default:
			return list.Members, nil
		}
		// etcd changes its members only after the others have been connected for some seconds.
		passes := errors.Is(err, rpctypes.ErrUnhealthy) || errors.Is(err, rpctypes.ErrNoLeader)
		if err != nil && (!passes || wait.For(ctx, retryEvery) != nil) {
			return nil, err
		}
	}
}

// replaceWithin bounds the time in which ReplaceMember waits for etcd to accept the change.
const replaceWithin = 30 * time.Second
