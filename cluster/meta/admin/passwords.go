package admin

import (
	"context"
	"errors"
	"fmt"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/auth/password"
	"github.com/zankv/zankv/cluster/meta"
)

// HashedFormat is the first format of events that only releases with hashed passwords know. A namespace
// has it only after all nodes were upgraded and have given up the way back. A node of an earlier release
// that starts even so takes the hash for the password, and so refuses clients.
const HashedFormat = event.IndexFormat

// Hasher replaces clear-text passwords by their hashes in the namespaces that have HashedFormat. It gives
// a namespace and its databases the same hash, so that nodes have to compute only one. It is for one
// goroutine.
type Hasher map[clearText]string

type clearText struct{ home, password string }

// After returns a change for meta.Catalog.Update that applies change, and then hashes the password.
func (h Hasher) After(change func(*meta.Namespace) error) func(*meta.Namespace) error {
	return func(ns *meta.Namespace) error {
		if err := change(ns); err != nil {
			return err
		}
		h.hash(ns)
		return nil
	}
}

func (h Hasher) hash(ns *meta.Namespace) {
	for _, stored := range unhashed(ns) {
		key := clearText{database.Home(ns.Name, ns.Database), *stored}
		if h[key] == "" {
			h[key] = password.Hash(*stored)
		}
		*stored = h[key]
	}
}

// unhashed returns the namespace's passwords that could be hashes and aren't.
func unhashed(ns *meta.Namespace) (all []*string) {
	for _, stored := range []*string{&ns.Password, &ns.Lock.Former} {
		if *stored != "" && ns.EventFormat >= HashedFormat && !password.IsHash(*stored) {
			all = append(all, stored)
		}
	}
	return all
}

// HashPasswords hashes the passwords that v shows in clear text although they needn't be: those that a
// command of an earlier release has set, or that came back with a lost namespace.
func HashPasswords(ctx context.Context, s meta.Catalog, v *meta.View) error {
	hash := Hasher{}.After(func(*meta.Namespace) error { return nil })
	for name, ns := range v.Namespaces {
		if len(unhashed(&ns.Namespace)) == 0 {
			continue
		}
		if _, err := s.Update(ctx, name, hash); err != nil && !errors.Is(err, meta.ErrNotFound) {
			return fmt.Errorf("hash the password of namespace %s: %w", name, err)
		}
	}
	return nil
}
