package serve

import (
	"context"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/zankv/zankv/cdc/client/problem"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/partition/primacy"
	"github.com/zankv/zankv/cluster/peer/profile"
	"github.com/zankv/zankv/cluster/store"
)

// Profiles is the part of a namespace's profile that lies outside its partitions.
type Profiles interface {
	// Describe returns the exported profile, without the role.
	Describe(namespace string) (*profile.Profile, error)
	// Merge takes the later users and settings. open says that clients can write here.
	Merge(ctx context.Context, namespace string, open bool, theirs *profile.Profile) error
	// Yield is called with the profile of a cluster that has replaced this one as the primary.
	Yield(ctx context.Context, namespace string, theirs *profile.Profile) error
}

// profiled is a Target that keeps its part of a profile.
type profiled interface {
	LeaderRole(ctx context.Context) (store.Role, error)
	Look(ctx context.Context, read func(context.Context, *store.Snapshot) error) error
	NoteProfile(ctx context.Context, cluster string, profile []byte) error
	AddScripts(ctx context.Context, codes map[string][]byte) error
}

// profileServer serves Profiles.
type profileServer struct {
	replaypb.UnimplementedProfilesServer
	server *Server
}

// profileCall is a call to a partition that has just confirmed its leader.
type profileCall struct {
	profiled
	*led
	role store.Role
}

// atLeader runs a call if this node leads the partition.
func atLeader[R any](ctx context.Context, s *Server, namespace string, number uint32,
	do func(*profileCall, *R) error) (*R, error) {
	t, err := s.leading(namespace, number)
	if err != nil {
		return nil, s.answer(err)
	}
	c := &profileCall{led: t}
	var ok bool
	if c.profiled, ok = t.Target.(profiled); !ok || s.opts.Profiles == nil {
		return nil, status.Errorf(codes.Unimplemented, "replay: partition %s has no profile", named(namespace, number))
	}
	response := new(R)
	if c.role, err = c.LeaderRole(ctx); err == nil {
		err = do(c, response)
	}
	return response, s.answer(t.problem(err))
}

// describe returns the cluster's own profile. A changefeed that only a switch has paused counts as running,
// because a failover has to continue it.
func (c *profileCall) describe(ctx context.Context) (*profile.Profile, error) {
	own, err := c.server.opts.Profiles.Describe(c.namespace)
	if err != nil {
		return nil, err
	}
	own.Open, own.Generation = !c.role.SyncerOnly, c.role.Generation
	if len(own.Changefeeds) == 0 {
		return own, nil
	}
	return own, c.Look(ctx, func(_ context.Context, snap *store.Snapshot) error {
		row, err := snap.SwitchRecord()
		if err != nil {
			return err
		}
		record, err := primacy.DecodeRecord(row)
		if err != nil || record.Switch == nil {
			return err
		}
		for _, f := range record.Switch.Feeds {
			if spec := own.Changefeed(f.ID); spec != nil {
				spec.Paused = f.Paused
			}
		}
		return nil
	})
}

// Read implements the service. It leaves out the profiles of clusters that were forgotten.
func (s profileServer) Read(ctx context.Context, r *replaypb.ProfileRequest) (*replaypb.ProfileResponse, error) {
	return atLeader(ctx, s.server, r.GetNamespace(), 0, func(c *profileCall, to *replaypb.ProfileResponse) error {
		own, err := c.describe(ctx)
		if err != nil {
			return err
		}
		to.Profile = own.WithoutSecrets().Encode()
		return c.Look(ctx, func(_ context.Context, snap *store.Snapshot) error {
			sends := map[string]bool{}
			err := snap.Senders(func(id store.SenderID, _ store.Sender) bool { sends[id.Cluster] = true; return true })
			if err != nil {
				return err
			}
			return snap.Own(event.OwnProfile, func(cluster, row []byte) bool {
				if sends[string(cluster)] {
					to.Noted = append(to.Noted, slices.Clone(row))
				}
				return true
			})
		})
	})
}

// Export implements the service.
func (s profileServer) Export(ctx context.Context, r *replaypb.ProfileRequest) (*replaypb.ProfileResponse, error) {
	return atLeader(ctx, s.server, r.GetNamespace(), 0, func(c *profileCall, to *replaypb.ProfileResponse) error {
		own, err := c.describe(ctx)
		if err == nil {
			to.Profile = own.Encode()
		}
		return err
	})
}

// withTheirs runs a call that brings another cluster's profile.
func (s profileServer) withTheirs(ctx context.Context, r *replaypb.PutProfileRequest,
	do func(c *profileCall, own, theirs *profile.Profile) error) (*replaypb.ProfileResponse, error) {
	return atLeader(ctx, s.server, r.GetNamespace(), 0, func(c *profileCall, _ *replaypb.ProfileResponse) error {
		theirs, err := profile.Decode(r.GetProfile())
		if err != nil {
			return problem.New(problem.Invalid, "replay: %v", err)
		}
		own, err := c.describe(ctx)
		if err != nil {
			return err
		}
		return do(c, own, theirs)
	})
}

// Note implements the service.
func (s profileServer) Note(ctx context.Context, r *replaypb.PutProfileRequest) (*replaypb.ProfileResponse, error) {
	return s.withTheirs(ctx, r, func(c *profileCall, own, theirs *profile.Profile) error {
		if theirs.Replaces(own) { // first, so that the caller repeats a failure
			if err := s.server.opts.Profiles.Yield(ctx, c.namespace, theirs); err != nil {
				return err
			}
		}
		theirs.Noted = time.Now().UnixMilli()
		return c.NoteProfile(ctx, theirs.Cluster, theirs.WithoutSecrets().Encode())
	})
}

// Merge implements the service.
func (s profileServer) Merge(ctx context.Context, r *replaypb.PutProfileRequest) (*replaypb.ProfileResponse, error) {
	return s.withTheirs(ctx, r, func(c *profileCall, own, theirs *profile.Profile) error {
		if r.GetFromBackup() {
			own.Open, theirs.Open = false, true
		}
		return s.server.opts.Profiles.Merge(ctx, c.namespace, own.Open, theirs)
	})
}

// Groups implements the service.
func (s profileServer) Groups(ctx context.Context, r *replaypb.ProfileRequest) (*replaypb.GroupsResponse, error) {
	name, number := r.GetNamespace(), r.GetPartition()
	return atLeader(ctx, s.server, name, number, func(c *profileCall, to *replaypb.GroupsResponse) error {
		groups := store.Range{From: []byte("g"), To: []byte("h")} // as in a stream
		return c.Look(ctx, func(_ context.Context, snap *store.Snapshot) error {
			return snap.OwnIn(event.OwnGroup, groups, func(id, _ []byte) bool {
				to.Names = append(to.Names, slices.Clone(id[1:]))
				return true
			})
		})
	})
}

// ReadScripts implements the service.
func (s profileServer) ReadScripts(ctx context.Context, r *replaypb.ReadScriptsRequest) (*replaypb.Scripts, error) {
	wanted, size := slices.Sorted(slices.Values(r.GetCodes())), 0
	name, number := r.GetNamespace(), r.GetPartition()
	return atLeader(ctx, s.server, name, number, func(c *profileCall, to *replaypb.Scripts) error {
		return c.Look(ctx, func(_ context.Context, snap *store.Snapshot) error {
			return snap.Own(event.OwnScript, func(name, code []byte) bool {
				if len(wanted) == 0 {
					to.Names = append(to.Names, string(name))
				} else if _, found := slices.BinarySearch(wanted, string(name)); found {
					if size += len(code); size > profile.CodesBytes && len(to.Codes) > 0 {
						return false
					}
					to.Codes = append(to.Codes, slices.Clone(code))
				}
				return true
			})
		})
	})
}

// AddScripts implements the service.
func (s profileServer) AddScripts(ctx context.Context, r *replaypb.AddScriptsRequest) (*replaypb.Scripts, error) {
	byName := map[string][]byte{}
	for _, code := range r.GetCodes() {
		byName[profile.ScriptName(code)] = code
	}
	name, number := r.GetNamespace(), r.GetPartition()
	return atLeader(ctx, s.server, name, number, func(c *profileCall, _ *replaypb.Scripts) error {
		return c.AddScripts(ctx, byName)
	})
}
