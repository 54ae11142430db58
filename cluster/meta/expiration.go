package meta

import (
	"fmt"

	"github.com/zankv/zankv/cluster/command/keyevent"
)

// The expiration policies. They differ in how expired keys are removed. Clients never see such keys.
const (
	// ExpireConsistently logs each removal, so the feed has it. ExpireWaitCompact and "" mean the same.
	ExpireConsistently = "consistency_deletion"
	ExpireWaitCompact  = "wait_compact"
	// ExpireLocally has each replica remove pages of keys that the log doesn't name.
	ExpireLocally = "local_deletion"
)

// LocalDeletion reports whether the namespace's policy is ExpireLocally.
func (n *Namespace) LocalDeletion() bool { return n.Expiration == ExpireLocally }

func (n *Namespace) validateExpiration() error {
	switch n.Expiration {
	case "", ExpireConsistently, ExpireWaitCompact:
		return nil
	case ExpireLocally:
		classes, _ := keyevent.ParseClasses(n.NotifyEvents)
		if classes&keyevent.Expired == 0 {
			return nil
		}
		return fmt.Errorf("meta: namespace %s: expiration_policy %s has no notifications of expired keys: "+
			"want notify-keyspace-events without x and A, as in %q",
			n.Name, ExpireLocally, (classes &^ keyevent.Expired).String())
	}
	return fmt.Errorf("meta: namespace %s: expiration_policy %.40q: want %s, %s or %s",
		n.Name, n.Expiration, ExpireConsistently, ExpireWaitCompact, ExpireLocally)
}

// validateSamePolicy refuses a change of the expiration policy. Another name for it is no change.
func validateSamePolicy(stored, ns *Namespace) error {
	if stored.LocalDeletion() == ns.LocalDeletion() {
		return nil
	}
	return fmt.Errorf("meta: namespace %s: expiration_policy can't change after creation: "+
		"readers of its change stream rely on it", stored.Name)
}
