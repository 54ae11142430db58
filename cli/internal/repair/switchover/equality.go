package switchover

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/term"
)

// Verify says when a planned switch compares the contents of both clusters.
type Verify string

const (
	// VerifyBefore compares everything while clients write, and only the latest changes after they
	// were shut out.
	VerifyBefore Verify = "before"
	// VerifyFull compares everything after clients were shut out.
	VerifyFull Verify = "full"
	// VerifyNone compares nothing, and relies on the checkpoints of the replication.
	VerifyNone Verify = "none"
)

// Equality compares the contents of two clusters to which nobody writes, and lets changes go back.
// Package cluster/peer/equal does the work.
type Equality interface {
	// Compare compares a namespace in From and To. From's partitions must have applied the
	// positions in after, by partition number.
	Compare(ctx context.Context, namespace string, after []event.Position) (*Comparison, error)
	// Adopt makes To's present positions the checkpoints in From, so that changes can go from To to
	// From without a full sync. From has everything that was made in To until now.
	Adopt(ctx context.Context, namespace string) error
}

// Comparison has the differing hash slots and the number of keys in each cluster.
type Comparison struct {
	Differing []uint16
	From, To  int64
}

// verify checks that both clusters have the same content while clients can write to neither.
func verify(ctx context.Context, r *Run) (string, error) {
	switch r.Verify {
	case VerifyNone:
		return "skipped (--verify none)", nil
	case VerifyFull:
		return verifyFull(ctx, r)
	}
	compared, same := 0, true
	for _, ns := range r.state.Namespaces {
		if r.equal {
			break // catchUp has found that out
		}
		n, unequal, err := r.lastLook(ctx, ns)
		if err != nil {
			return "", err
		}
		compared += n
		if len(unequal) == 0 {
			continue
		}
		same = false
		if err := r.refuseUnlessForced(r.differ(ns, quoted(unequal))); err != nil {
			return "", err
		}
	}
	if !same {
		return "the clusters differ; continuing because of --force", nil
	}
	return fmt.Sprintf("both clusters have the same data: %d recently changed keys were compared again",
		r.recent+compared), nil
}

func planVerify(r *Run) string {
	switch r.Verify {
	case VerifyNone:
		return "nothing: --verify none"
	case VerifyFull:
		return "compare the checksums of every hash slot"
	}
	return "compare the keys that changed last"
}

// settle is how long keys may stay unequal after To has everything from From. A third cluster's
// changes may still be on their way to one of them.
const settle = 2 * time.Second

// lastLook compares the keys that changed last until they are equal, or don't become equal.
func (r *Run) lastLook(ctx context.Context, namespace string) (compared int, unequal [][]byte, err error) {
	for began := time.Now(); ; {
		n, err := r.compared[namespace].Next(ctx)
		if err != nil {
			return 0, nil, err
		}
		compared = max(compared, n)
		unequal = r.compared[namespace].Unequal(0)
		if r.thirds.any && time.Since(began) > doubt { // its clients may never stop writing
			unequal = r.compared[namespace].Unequal(doubt)
		}
		if len(unequal) == 0 || r.Force || time.Since(began) > settle {
			return compared, unequal, nil
		}
		if err := wait.For(ctx, poll); err != nil {
			return 0, nil, err
		}
	}
}

func (r *Run) differ(namespace, keys string) *failure.Failure {
	return failure.New(failure.Refused,
		fmt.Sprintf("see the differences, and repair them: zankv-repair diff --a %s --b %s --namespace %s --plan "+
			"FILE. --force switches over anyway", r.From, r.To, namespace),
		"namespace %s differs between %s and %s: %s", namespace, r.state.From.Cluster, r.state.To.Cluster, keys)
}

// quoted lists keys, at most 8 of them.
func quoted(keys [][]byte) string {
	const most = 8
	var all []string
	for _, key := range keys[:min(len(keys), most)] {
		all = append(all, fmt.Sprintf("%.64q", key))
	}
	text := strings.Join(all, ", ")
	if len(keys) > most {
		text += fmt.Sprintf(" and %d more keys", len(keys)-most)
	}
	return text
}

// verifyFull compares the checksums of all hash slots.
func verifyFull(ctx context.Context, r *Run) (string, error) {
	keys, same := int64(0), true
	for _, ns := range r.state.Namespaces {
		closed, err := r.closed(ns)
		if err != nil {
			return "", err
		}
		c, err := r.Equality.Compare(ctx, ns, closed)
		if err != nil {
			return "", err
		}
		keys += c.From
		if len(c.Differing) == 0 {
			continue
		}
		same = false
		err = r.refuseUnlessForced(r.differ(ns, fmt.Sprintf("in %d of 16384 hash slots (%s); %s in %s, %d in %s",
			len(c.Differing), slots(c.Differing), term.Count(c.From, "key"), r.state.From.Cluster, c.To, r.state.To.Cluster)))
		if err != nil {
			return "", err
		}
	}
	if !same {
		return "the clusters differ; continuing because of --force", nil
	}
	return "the checksums of all hash slots agree: " + term.Count(keys, "key"), nil
}

func slots(all []uint16) string {
	const most = 8
	text := strings.Trim(fmt.Sprint(all[:min(len(all), most)]), "[]")
	if len(all) > most {
		text += " …"
	}
	return text
}

// adopt prepares From for To's changes from here on.
func adopt(ctx context.Context, r *Run) (string, error) {
	if r.NoReverse { // both clusters would keep expired keys and tombstones for a link that may never run
		return "skipped (--no-reverse): a new reverse link starts with a full sync", nil
	}
	if r.flowsBack == "" {
		if err := r.adoptAll(ctx); err != nil {
			return "", err
		}
	}
	return fmt.Sprintf("new writes to %s replicate to %s without a full sync",
		r.state.To.Cluster, r.state.From.Cluster), nil
}

func (r *Run) adoptAll(ctx context.Context) error {
	for _, ns := range r.state.Namespaces {
		if err := r.Equality.Adopt(ctx, ns); err != nil {
			return err
		}
	}
	return nil
}
