package auth

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cluster/auth/acl"
	"github.com/zankv/zankv/cluster/auth/password"
	"github.com/zankv/zankv/cluster/datanode/internal/replicas"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/meta/admin"
	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/cluster/resp"
)

const (
	// usersWait is how long a change of users waits for the store, and then for the nodes.
	usersWait = 5 * time.Second
	// absentWait is how long a node that isn't live has to answer. It may be cut off from etcd alone, and
	// still serve clients.
	absentWait = 500 * time.Millisecond
)

// Users changes the users of namespaces, and waits until all nodes apply the change.
type Users struct {
	ID    meta.NodeID
	Table *replicas.Table
	Peers *http.Client // for the other nodes' HTTP APIs
	Meta  meta.Store
}

// Routes adds the route by which other nodes await a change.
func (us *Users) Routes(mux *http.ServeMux) {
	mux.HandleFunc("GET /cluster/settings/{namespace}", us.tellSettings)
}

// Change is resp.Options.ChangeUsers.
func (us *Users) Change(ctx context.Context, name string, change func(*acl.Directory) error) (resp.Applied, error) {
	here := us.Table.Lookup(name)
	if here == nil {
		return nil, fmt.Errorf("namespace %s: %w", name, meta.ErrNotFound)
	}
	storing, cancel := context.WithTimeout(ctx, usersWait)
	defer cancel()
	unknown := sync.OnceValue(func() string { return password.Hash(rand.Text()) })
	var refusal error
	var switched bool
	stored, err := us.Meta.Update(storing, name, func(ns *meta.Namespace) error {
		wasOff := ns.DefaultOff()
		refusal = changeStoredUsers(ns, &here.Meta, change, unknown)
		switched = ns.DefaultOff() != wasOff
		return refusal
	})
	switch {
	case refusal != nil:
		return nil, refusal
	case err != nil:
		return nil, fmt.Errorf("etcd didn't confirm the change, which may or may not take effect: %w", err)
	}
	return func() error {
		var err error
		if switched {
			err = switchDatabases(ctx, us.Meta, &stored)
		}
		return errors.Join(err, us.AwaitSettings(ctx, &stored))
	}, nil
}

// changeStoredUsers changes the users of ns, which comes from the store. known is this node's copy.
func changeStoredUsers(ns, known *meta.Namespace, change func(*acl.Directory) error, unknown func() string) error {
	// A change of older settings would bring deleted users back, or be undone by the nodes' correction.
	if _, behind := meta.NewestSettings(ns, known); behind || ns.MagicCode != known.MagicCode {
		return fmt.Errorf("etcd and this node disagree about namespace %s: try again", ns.Name)
	}
	d := acl.Directory{Users: map[string]acl.Record{}, DefaultOff: ns.DefaultOff(), HasPassword: ns.OwnPassword() != ""}
	for name, u := range ns.Users {
		d.Users[name] = acl.Record(u)
	}
	if err := change(&d); err != nil {
		return err
	}
	if d.DefaultOff != ns.DefaultOff() {
		ns.SwitchDefault(d.DefaultOff, unknown())
	}
	users := make(map[string]meta.User, len(d.Users))
	for name, u := range d.Users {
		users[name] = meta.User(u)
	}
	if err := ns.SetUsers(users); err != nil {
		return err
	}
	for _, name := range d.Confirmed {
		ns.StampUser(name, time.Now().UnixMilli())
	}
	return nil
}

// switchDatabases switches the own users of a namespace's databases like that of the namespace. Clients can
// log in to a database by its name.
func switchDatabases(ctx context.Context, store meta.Catalog, home *meta.Namespace) error {
	ctx, cancel := context.WithTimeout(ctx, usersWait)
	defer cancel()
	_, err := admin.Update(ctx, store, home.Name, func(ns *meta.Namespace) error {
		if ns.Database != 0 {
			ns.SwitchDefault(home.DefaultOff(), home.Password)
		}
		return nil
	})
	return err
}

// Refusal is resp.Options.UsersRefusal.
func (us *Users) Refusal() error {
	if older := us.Meta.View().WithoutSecurity(); len(older) > 0 {
		return fmt.Errorf("nodes %v run an earlier release, which knows no users: upgrade or remove them", older)
	}
	return nil
}

// settingsReply is the answer of GET /cluster/settings/{namespace}. It is zero if the node doesn't serve the
// namespace.
type settingsReply struct {
	MagicCode int64  `json:"magic_code"`
	Version   uint64 `json:"settings_version"`
}

func (us *Users) settingsOf(name string) settingsReply {
	if ns := us.Table.Lookup(name); ns != nil {
		return settingsReply{ns.Meta.MagicCode, ns.Meta.Version}
	}
	return settingsReply{}
}

func (us *Users) tellSettings(w http.ResponseWriter, req *http.Request) {
	nodeapi.Reply(w, us.settingsOf(req.PathValue("namespace")))
}

// AwaitSettings returns nil when all nodes that serve clients apply the given settings or later ones.
// Otherwise the error names the others.
func (us *Users) AwaitSettings(ctx context.Context, ns *meta.Namespace) error {
	ctx, cancel := context.WithTimeout(ctx, usersWait)
	defer cancel()
	nodes := us.Meta.View().Nodes
	ids := slices.Sorted(maps.Keys(nodes))
	applies := make([]bool, len(ids))
	var group sync.WaitGroup
	for i, id := range ids {
		group.Go(func() { applies[i] = us.applies(ctx, nodes[id], ns) })
	}
	group.Wait()
	var behind []meta.NodeID
	for i, id := range ids {
		if !applies[i] {
			behind = append(behind, id)
		}
	}
	if len(behind) > 0 {
		return fmt.Errorf("nodes %v haven't confirmed it within %s", behind, usersWait)
	}
	return nil
}

// applies waits until a node applies the given settings or later ones. It is also true for a node that neither
// is live nor answers: such a node reads the store when it starts.
func (us *Users) applies(ctx context.Context, node *meta.NodeView, ns *meta.Namespace) bool {
	ask := func(ctx context.Context) (got settingsReply, err error) {
		if node.ID == us.ID {
			return us.settingsOf(ns.Name), nil
		}
		err = nodeapi.AskPeer(ctx, us.Peers, http.MethodGet, node, "/cluster/settings/"+ns.Name, nil, &got)
		return got, err
	}
	if !node.Live {
		brief, cancel := context.WithTimeout(ctx, absentWait)
		defer cancel()
		if _, err := ask(brief); err != nil {
			return true
		}
	}
	return wait.Until(ctx, func(ctx context.Context) error {
		got, err := ask(ctx)
		if err == nil && (!us.continues(got.MagicCode, ns) || got.Version < ns.Version) {
			return meta.ErrStale
		}
		return err
	}) == nil
}

// continues reports whether a magic code is that of ns, or of what it has grown into.
func (us *Users) continues(magic int64, ns *meta.Namespace) bool {
	here := us.Table.Lookup(ns.Name)
	return magic == ns.MagicCode || here != nil && here.Meta.MagicCode == magic && here.Meta.Replaces(ns.MagicCode)
}
