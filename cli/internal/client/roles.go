package client

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/cluster/partition/primacy"
)

// Roles returns the roles of a namespace's partitions.
func (c *Cluster) Roles(ctx context.Context, namespace string) (*nodeapi.Roles, error) {
	return c.roles(ctx, http.MethodGet, url.Values{"namespace": {namespace}})
}

// SetRole lets only the syncer write to a namespace, or clients too. It may be repeated. A nil
// error means that all partitions were switched.
func (c *Cluster) SetRole(ctx context.Context, namespace string, syncerOnly bool) (*nodeapi.Roles, error) {
	return c.SetRoleOf(ctx, namespace, syncerOnly, 0)
}

// SetRoleOf is SetRole with the generation of a sole primary, unless that is 0: see primacy.ByHand.
func (c *Cluster) SetRoleOf(ctx context.Context, namespace string, syncerOnly bool, generation int64,
) (*nodeapi.Roles, error) {
	query := url.Values{"namespace": {namespace}, "enable": {fmt.Sprint(syncerOnly)}}
	if generation != 0 {
		query.Set("generation", fmt.Sprint(generation))
	}
	r, err := c.roles(ctx, http.MethodPost, query)
	if err == nil && (!r.Complete || r.SyncerWriteOnly != syncerOnly) {
		err = failure.New(failure.Unavailable, "repeat it", "POST /synceronly?enable=%v of namespace %s in "+
			"cluster %s: not all partitions were switched. %s", syncerOnly, namespace, c, r.Message)
	}
	return r, err
}

// roles asks the nodes one after the other until one has reached the leaders of all partitions. If
// none has, it returns the most complete answer.
func (c *Cluster) roles(ctx context.Context, method string, query url.Values) (roles *nodeapi.Roles, err error) {
	var refused error
	err = c.anyNode(ctx, query.Get("namespace"), method+" /synceronly", func(address string) error {
		var r nodeapi.Roles
		switch status, err := c.call(ctx, method, address, "/synceronly?"+query.Encode(), &r); {
		case err != nil:
			return err
		case status == http.StatusConflict:
			refused = failure.New(failure.Refused, "", "cluster %s: %s", c, r.Message)
		case status != http.StatusOK && len(r.Partitions) > 0:
			if roles == nil || ledRoles(&r) >= ledRoles(roles) {
				roles = &r
			}
			return errPartly
		case status != http.StatusOK:
			return fmt.Errorf("status %d: %s", status, r.Message)
		}
		roles = &r
		return nil
	})
	return roles, cmp.Or(err, refused)
}

// Sides reads some namespaces with their databases, by name. within bounds the wait for partitions without a
// leader; 0 means the nodes' own bound. A name that is a database, or in a cluster of release 1.1.0, gets a
// side without a record.
func (c *Cluster) Sides(ctx context.Context, names []string, within time.Duration) (map[string]*primacy.Side, error) {
	query := url.Values{"namespace": names}
	if within > 0 {
		query.Set("within", within.String())
	}
	all, err := c.switches(ctx, nodeapi.Request{Method: http.MethodGet, Target: "/switch?" + query.Encode()})
	sides := map[string]*primacy.Side{}
	for i := 0; err == nil && i < len(names); i++ {
		if one, ok := all[names[i]]; ok {
			sides[names[i]] = &one.Side
		} else {
			sides[names[i]], err = c.unrecorded(ctx, names[i])
		}
	}
	return sides, err
}

func (c *Cluster) unrecorded(ctx context.Context, namespace string) (*primacy.Side, error) {
	top, err := c.Topology(ctx, namespace)
	if err != nil {
		return nil, err
	}
	roles, err := c.Roles(ctx, namespace)
	if err != nil {
		return nil, err
	}
	side := &primacy.Side{Cluster: top.Cluster, Hash: top.Hash}
	for i, role := range roles.Partitions {
		id, err := meta.ParsePartitionID(role.Partition)
		since, malformed := event.ParsePosition(cmp.Or(role.Position, "0-0"))
		if err = cmp.Or(err, malformed); err != nil {
			return nil, fmt.Errorf("/synceronly of cluster %s: %w", top.Cluster, err)
		}
		if i == 0 && role.Error == "" {
			side.Record = role.Unrecorded()
		}
		side.Partitions = append(side.Partitions, primacy.Part{
			Namespace: id.Namespace, Number: uint32(id.Number), Error: role.Error, Closed: role.SyncerWriteOnly,
			Since: since,
		})
	}
	return side, nil
}

// Switch sends calls about several namespaces in one request. It may send it to more than one node.
func (c *Cluster) Switch(ctx context.Context, asks map[string]nodeapi.Switch) (map[string]nodeapi.Switched, error) {
	body, _ := json.Marshal(asks) // strings and numbers always encode
	all, err := c.switches(ctx, nodeapi.Request{Method: http.MethodPost, Target: "/switch", Body: body})
	for name := range asks {
		if _, ok := all[name]; err == nil && !ok {
			err = failure.New(failure.NotFound, "check --namespace", "cluster %s has no namespace %s", c, name)
		}
	}
	return all, err
}

// switches returns no namespace if a node of release 1.1.0 answers a GET.
func (c *Cluster) switches(ctx context.Context, r nodeapi.Request) (all map[string]nodeapi.Switched, err error) {
	err = c.anyNode(ctx, "", r.Method+" /switch", func(address string) error {
		r.Address = address
		a, err := c.api(httpWithin).Do(ctx, r)
		var got map[string]nodeapi.Switched
		switch {
		case err != nil:
			return err
		case a.StatusCode != http.StatusOK && a.StatusCode < http.StatusInternalServerError &&
			r.Method == http.MethodGet:
			return nil
		case a.StatusCode != http.StatusOK:
			return fmt.Errorf("status %d: %s", a.StatusCode, a.Message())
		}
		if err := json.Unmarshal(a.Body, &got); err != nil {
			return err
		}
		for _, one := range got {
			if one.Refusal == nil && (one.Error != "" || !one.Known()) {
				err = errPartly
			}
		}
		if err == nil || ledParts(got) >= ledParts(all) { // a node that is cut off finds no leader at all
			all = got
		}
		return err
	})
	return all, err
}

// ledRoles counts the partitions whose leaders have answered.
func ledRoles(r *nodeapi.Roles) int {
	return len(slices.DeleteFunc(slices.Clone(r.Partitions), func(p nodeapi.Role) bool { return p.Error != "" }))
}

// ledParts is ledRoles for the sides of some namespaces.
func ledParts(all map[string]nodeapi.Switched) (n int) {
	for _, one := range all {
		n += len(slices.DeleteFunc(slices.Clone(one.Partitions), func(p primacy.Part) bool { return p.Error != "" }))
	}
	return n
}
