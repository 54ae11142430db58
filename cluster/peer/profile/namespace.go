package profile

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cdc/event/limits"
)

const (
	callWithin = 15 * time.Second
	atOnce     = 16 // partitions
)

// ErrOlder says that a leader runs a release without profiles.
var ErrOlder = errors.New("a node runs an earlier release, which tells no users, settings and changefeeds")

// Namespace is a namespace of a cluster, with its databases. It is a Source.
type Namespace struct {
	Cluster *client.Client
	Name    string
}

func (n Namespace) call(ctx context.Context, namespace string, partition uint32,
	do func(context.Context, replaypb.ProfilesClient) error) error {
	call := client.Call{Namespace: namespace, Partition: partition, Within: callWithin}
	err := n.Cluster.AtLeader(ctx, call, func(ctx context.Context, node client.Node) error {
		return do(ctx, replaypb.NewProfilesClient(node.Conn))
	})
	if status.Code(err) == codes.Unimplemented {
		return ErrOlder
	}
	return err
}

// Read returns the profile without secrets and groups, and those that other clusters have noted, by cluster.
func (n Namespace) Read(ctx context.Context) (own *Profile, noted map[string]*Profile, err error) {
	var r *replaypb.ProfileResponse
	err = n.call(ctx, n.Name, 0, func(ctx context.Context, c replaypb.ProfilesClient) (err error) {
		r, err = c.Read(ctx, &replaypb.ProfileRequest{Namespace: n.Name}, large)
		return err
	})
	if err != nil {
		return nil, nil, err
	}
	noted = map[string]*Profile{}
	for _, text := range r.Noted {
		p, err := Decode(text)
		if err != nil {
			return nil, nil, err
		}
		noted[p.Cluster] = p
	}
	own, err = Decode(r.Profile)
	return own, noted, err
}

var large = grpc.MaxCallRecvMsgSize(limits.Message)

// Whole is Read with the groups.
func (n Namespace) Whole(ctx context.Context) (own *Profile, noted map[string]*Profile, err error) {
	if own, noted, err = n.Read(ctx); err == nil {
		own.Groups, err = n.Groups(ctx)
	}
	return own, noted, err
}

// Profile implements Source.
func (n Namespace) Profile(ctx context.Context) (*Profile, error) {
	own, _, err := n.Read(ctx)
	return own, err
}

// Export implements Source.
func (n Namespace) Export(ctx context.Context) (*Profile, error) {
	var r *replaypb.ProfileResponse
	err := n.call(ctx, n.Name, 0, func(ctx context.Context, c replaypb.ProfilesClient) (err error) {
		r, err = c.Export(ctx, &replaypb.ProfileRequest{Namespace: n.Name}, large)
		return err
	})
	if err != nil {
		return nil, err
	}
	return Decode(r.Profile)
}

// Groups returns Profile.Groups. It asks every partition of every database.
func (n Namespace) Groups(ctx context.Context) (all []string, err error) {
	top, err := n.Cluster.Recent(ctx, n.Name)
	if err != nil {
		return nil, err
	}
	var mu sync.Mutex
	for _, db := range client.Databases(top, n.Name) {
		err := each(ctx, 0, len(top.Partitions), func(ctx context.Context, partition uint32) error {
			return n.call(ctx, db.Name, partition, func(ctx context.Context, c replaypb.ProfilesClient) error {
				r, err := c.Groups(ctx, &replaypb.ProfileRequest{Namespace: db.Name, Partition: partition})
				mu.Lock()
				defer mu.Unlock()
				for _, name := range r.GetNames() {
					all = append(all, db.Name+"/"+strings.ToValidUTF8(string(name), "?"))
				}
				return err
			})
		})
		if err != nil {
			return nil, err
		}
	}
	slices.Sort(all)
	return slices.Compact(all), nil
}

// each calls do for the partitions from first to before end.
func each(ctx context.Context, first, end int, do func(context.Context, uint32) error) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(atOnce)
	for partition := first; partition < end; partition++ {
		group.Go(func() error { return do(ctx, uint32(partition)) })
	}
	return group.Wait()
}

// Scripts implements Source.
func (n Namespace) Scripts(ctx context.Context) ([]string, error) {
	r, err := n.readScripts(ctx, nil)
	return r.GetNames(), err
}

// Codes implements Source.
func (n Namespace) Codes(ctx context.Context, names []string) ([][]byte, error) {
	r, err := n.readScripts(ctx, names)
	return r.GetCodes(), err
}

func (n Namespace) readScripts(ctx context.Context, codes []string) (r *replaypb.Scripts, err error) {
	err = n.call(ctx, n.Name, 0, func(ctx context.Context, c replaypb.ProfilesClient) (err error) {
		r, err = c.ReadScripts(ctx, &replaypb.ReadScriptsRequest{Namespace: n.Name, Codes: codes}, large)
		return err
	})
	return r, err
}

// AddScripts stores scripts in all partitions of database 0, from which the other databases borrow them. The
// first partition comes last, so Scripts lists only those that all have.
func (n Namespace) AddScripts(ctx context.Context, codes [][]byte) error {
	add := func(ctx context.Context, partition uint32) error {
		return n.call(ctx, n.Name, partition, func(ctx context.Context, c replaypb.ProfilesClient) error {
			req := &replaypb.AddScriptsRequest{Namespace: n.Name, Partition: partition, Codes: codes}
			_, err := c.AddScripts(ctx, req)
			return err
		})
	}
	for done := 0; ; { // a growth may add partitions meanwhile
		top, err := n.Cluster.Topology(ctx, n.Name)
		if err != nil || len(top.Partitions) <= done {
			return err
		}
		done = len(top.Partitions)
		if err := each(ctx, 1, done, add); err != nil {
			return err
		}
		if err := add(ctx, 0); err != nil {
			return err
		}
	}
}

// Note stores another cluster's profile, without its secrets.
func (n Namespace) Note(ctx context.Context, theirs *Profile) error {
	req := &replaypb.PutProfileRequest{Namespace: n.Name, Profile: theirs.WithoutSecrets().Encode()}
	return n.call(ctx, n.Name, 0, func(ctx context.Context, c replaypb.ProfilesClient) error {
		_, err := c.Note(ctx, req)
		return err
	})
}

// Merge takes the later users and settings of an exported profile. With fromBackup that counts as an open
// cluster's, and this one as closed.
func (n Namespace) Merge(ctx context.Context, theirs *Profile, fromBackup bool) error {
	req := &replaypb.PutProfileRequest{Namespace: n.Name, Profile: theirs.Encode(), FromBackup: fromBackup}
	return n.call(ctx, n.Name, 0, func(ctx context.Context, c replaypb.ProfilesClient) error {
		_, err := c.Merge(ctx, req)
		return err
	})
}
