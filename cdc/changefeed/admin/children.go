package admin

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cdc/changefeed"
)

// A step makes one child agree with its parent.
type step struct {
	kind  stepKind
	child changefeed.Spec
}

type stepKind int

const (
	createChild stepKind = iota
	updateChild
	removeChild
)

// steps returns the steps that a view needs, for the parent with this id, or for all if it is "".
// An outdated view leads to no harm: the registry refuses an outdated update, and a child that is
// created too late is removed again.
func (s *Server) steps(v *changefeed.View, parent string) (all []step) {
	for id, f := range v.Feeds {
		if f.Spec.Parent != "" && (parent == "" || parent == f.Spec.Parent) {
			if st, needed := childStep(&f.Spec, v.Feeds[f.Spec.Parent]); needed {
				all = append(all, st)
			}
		}
		if !f.Spec.AllDatabases || parent != "" && parent != id {
			continue
		}
		for _, number := range s.opts.Databases(f.Spec.Namespace) {
			if v.Feeds[changefeed.ChildID(id, number)] == nil {
				all = append(all, step{createChild, f.Spec.Child(number)})
			}
		}
	}
	return all
}

// childStep returns the step that an existing child needs. parent is nil if it was removed.
func childStep(child *changefeed.Spec, parent *changefeed.Feed) (_ step, needed bool) {
	if parent == nil || !parent.Spec.AllDatabases || parent.Spec.Created != child.ParentCreated {
		return step{removeChild, *child}, true
	}
	if child.ParentGeneration == parent.Spec.Generation || child.ChildNumber() == 0 {
		return step{}, false
	}
	next := parent.Spec.Child(child.ChildNumber())
	next.Generation = child.Generation
	return step{updateChild, next}, true
}

// take writes a step into the registry. It is no error if another node was faster.
func (s *Server) take(ctx context.Context, st *step) (err error) {
	switch st.kind {
	case createChild:
		st.child.Created = s.now().UnixNano()
		if err = s.opts.Registry.Create(ctx, st.child); err == nil {
			s.opts.Logger.Info("changefeed is defined", "changefeed", st.child.ID, "namespace", st.child.Namespace)
			s.beginHolds(ctx, &st.child)
		}
	case updateChild:
		_, err = s.opts.Registry.Update(ctx, st.child)
	case removeChild:
		err = s.remove(ctx, &st.child)
	}
	if err == nil || errors.Is(err, changefeed.ErrExists) || errors.Is(err, changefeed.ErrStale) ||
		errors.Is(err, changefeed.ErrNotFound) {
		return nil
	}
	return fmt.Errorf("changefeed %s of database %s: %w", st.child.ID, st.child.Namespace, err)
}

// settleWithin bounds the time in which a call makes the children agree with their parent.
const settleWithin = 15 * time.Second

// settle returns nil when this node's view shows that a changefeed's children agree with it.
func (s *Server) settle(ctx context.Context, id string) error {
	if len(s.steps(s.opts.Registry.View(), id)) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, settleWithin)
	defer cancel()
	var err error
	for range s.opts.Registry.Watch(ctx) {
		steps := s.steps(s.opts.Registry.View(), id)
		if len(steps) == 0 {
			return nil
		}
		for i := range steps {
			if failed := s.take(ctx, &steps[i]); failed != nil {
				err = failed
			}
		}
	}
	return failure(Unavailable, "changefeed %s is changed for database 0, but not yet for all others: %v: "+
		"the nodes keep trying; zankv-cdc changefeed list shows how far they are", id, errors.Join(err, ctx.Err()))
}

// KeepChildren creates the missing children of changefeeds with AllDatabases, and updates outdated
// ones. Call it whenever changefeeds or namespaces have changed. If it returns false, call it again
// after a pause, with late set.
//
// Only a late call removes children. The registry's Remove has no condition, so a node that acted
// on each view could remove the child of a parent that was just created again.
func (s *Server) KeepChildren(ctx context.Context, late bool) (done bool) {
	ctx, cancel := context.WithTimeout(ctx, settleWithin)
	defer cancel()
	done = true
	for _, st := range s.steps(s.opts.Registry.View(), "") {
		if st.kind == removeChild && !late {
			done = false
		} else if err := s.take(ctx, &st); err != nil {
			s.opts.Logger.Warn("a database's changefeed doesn't follow its parent yet", "error", err)
			done = false
		}
	}
	return done
}

// family returns a changefeed and its children, by id. It is empty if the changefeed was removed.
func family(v *changefeed.View, id string) (all []*changefeed.Feed) {
	for _, other := range slices.Sorted(maps.Keys(v.Feeds)) {
		if f := v.Feeds[other]; v.Feeds[id] != nil && (other == id || f.Spec.Parent == id) {
			all = append(all, f)
		}
	}
	return all
}

// validateFamily returns an *Error if a definition and the children of any changefeed would share
// an id, or if its own children couldn't run.
func (s *Server) validateFamily(ctx context.Context, spec *changefeed.Spec) error {
	v := s.opts.Registry.View()
	for number := 1; number < database.Count; number++ {
		parent := v.Feeds[database.Home(spec.ID, number)]
		if parent != nil && parent.Spec.ID != spec.ID && parent.Spec.AllDatabases {
			return failure(Exists, "changefeed %s: changefeed %s needs this id for database %d: choose another one",
				spec.ID, parent.Spec.ID, number)
		}
		other := v.Feeds[changefeed.ChildID(spec.ID, number)]
		if spec.AllDatabases && other != nil && other.Spec.Parent != spec.ID {
			return failure(Exists, "changefeed %s: all databases: database %d needs the id of changefeed %s: "+
				"remove that one, or choose another id", spec.ID, number, other.Spec.ID)
		}
	}
	if !spec.AllDatabases {
		return nil
	}
	longest := spec.Child(database.Count - 1)
	longest.Generation = spec.Generation
	return s.validateSink(ctx, &longest)
}

// refuseChild returns an *Error if a changefeed is a child, because its parent would undo the
// command.
func refuseChild(spec *changefeed.Spec, command string) error {
	if spec.Parent == "" {
		return nil
	}
	return failure(Invalid, "changefeed %s carries a database for changefeed %s and follows it: %s %s instead",
		spec.ID, spec.Parent, command, spec.Parent)
}
