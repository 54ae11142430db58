// Package rollout replaces the outdated pods of Kubernetes StatefulSets without ending a quorum.
//
// Kubernetes's rolling update of a Parallel StatefulSet stops a ready pod even while another one is down. So this
// package evicts the pods. Kubernetes refuses an eviction that the disruption budget doesn't allow, and allows
// that of a pod that isn't ready if it is the only one. The budget knows only probes, so the caller is asked too.
//
// Two kinds of pods serve nobody, and are deleted without a question: one whose container doesn't run, and all if
// none is ready.
package rollout

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
)

// pause lies between two looks at the pods.
const pause = 2 * time.Second

// Set is a StatefulSet.
type Set struct {
	Name string
	// Obstacle returns why a running pod must not stop yet, or nil. It may be nil.
	Obstacle func(ctx context.Context, pod string, ready bool) error
}

// Run returns when all pods are current and ready, or when the API refuses the job's account. It prints what it
// waits for.
func Run(ctx context.Context, api *API, out io.Writer, sets ...Set) error {
	for said := ""; ; {
		var left []string
		for _, set := range sets {
			lines, err := set.advance(ctx, api)
			if code := statusOf(err); code == http.StatusUnauthorized || code == http.StatusForbidden {
				return err
			}
			if left = append(left, lines...); err != nil {
				left = append(left, err.Error())
			}
		}
		if len(left) == 0 {
			_, err := fmt.Fprintln(out, "all pods are current and ready")
			return err
		}
		if text := strings.Join(left, "\n"); text != said {
			said = text
			fmt.Fprintln(out, text)
		}
		if err := wait.For(ctx, pause); err != nil {
			return err
		}
	}
}

// advance takes the next step, and returns what is left to do.
func (s Set) advance(ctx context.Context, api *API) (left []string, err error) {
	var set statefulSet
	if err := api.call(ctx, http.MethodGet, api.statefulSet(s.Name), nil, &set); err != nil {
		return nil, err
	}
	if set.Status.ObservedGeneration != set.Metadata.Generation {
		return []string{s.Name + " has changed"}, nil
	}
	if set.Status.ReadyReplicas < set.Spec.Replicas {
		left = append(left, fmt.Sprintf("%d of %d pods of %s are ready", set.Status.ReadyReplicas, set.Spec.Replicas, s.Name))
	}
	for number := set.Spec.Replicas - 1; number >= 0; number-- {
		name := fmt.Sprintf("%s-%d", s.Name, number)
		var p pod
		switch err := api.call(ctx, http.MethodGet, api.pod(name), nil, &p); {
		case statusOf(err) == http.StatusNotFound:
			left = append(left, name+" is missing")
		case err != nil:
			return left, err
		case p.Metadata.Labels["controller-revision-hash"] != set.Status.UpdateRevision:
			state, err := s.replace(ctx, api, &p, set.Status.ReadyReplicas > 0)
			if err != nil {
				return left, err
			}
			left = append(left, name+" "+state)
		}
	}
	return left, nil
}

// replace asks for the end of an outdated pod, and returns its state.
func (s Set) replace(ctx context.Context, api *API, p *pod, anyReady bool) (state string, err error) {
	name := p.Metadata.Name
	options := map[string]any{"preconditions": map[string]string{"uid": p.Metadata.UID}}
	if p.Metadata.DeletionTimestamp != "" {
		return "is stopping", nil
	}
	if !anyReady || !p.runs() {
		return "is deleted: it serves nobody", api.call(ctx, http.MethodDelete, api.pod(name), options, nil)
	}
	if s.Obstacle != nil {
		if why := s.Obstacle(ctx, name, p.ready()); why != nil {
			return "waits: " + why.Error(), nil
		}
	}
	err = api.call(ctx, http.MethodPost, api.pod(name)+"/eviction", map[string]any{
		"apiVersion": "policy/v1", "kind": "Eviction", "metadata": map[string]string{"name": name}, "deleteOptions": options,
	}, nil)
	if statusOf(err) == http.StatusTooManyRequests {
		return "waits until the other pods are ready", nil
	}
	return "is stopping", err
}

type statefulSet struct {
	Metadata struct{ Generation int64 }
	Spec     struct{ Replicas int }
	Status   struct {
		ObservedGeneration int64
		ReadyReplicas      int
		UpdateRevision     string
	}
}

type pod struct {
	Metadata struct {
		Name, UID, DeletionTimestamp string
		Labels                       map[string]string
	}
	Status struct {
		Conditions        []condition
		ContainerStatuses []container
	}
}

type (
	condition struct{ Type, Status string }
	container struct{ State struct{ Running *struct{} } }
)

func (p *pod) ready() bool { return slices.Contains(p.Status.Conditions, condition{"Ready", "True"}) }

func (p *pod) runs() bool {
	return slices.ContainsFunc(p.Status.ContainerStatuses, func(c container) bool { return c.State.Running != nil })
}

// statusOf returns the HTTP status of the API's refusal, or 0.
func statusOf(err error) int {
	if r, ok := errors.AsType[*refusal](err); ok {
		return r.status
	}
	return 0
}
