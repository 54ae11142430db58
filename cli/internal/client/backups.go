package client

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/zankv/zankv/cdc/client"

	"github.com/zankv/zankv/cluster/nodeapi"
)

// NoteBackup tells the cluster that a regular backup of a namespace has begun or has succeeded, and after which
// time without a success it is overdue.
func (c *Cluster) NoteBackup(ctx context.Context, namespace string, overdue time.Duration, succeeded bool) error {
	top, err := c.Topology(ctx, namespace)
	if err != nil {
		return err
	}
	target := fmt.Sprintf("/cluster/backups/%s?overdue_seconds=%d&succeeded=%t", namespace, overdue/time.Second, succeeded)
	err = errors.New("no node is live")
	for _, n := range client.Serving(top) {
		if n.Http == "" {
			continue
		}
		var a *nodeapi.Answer
		a, err = c.api(httpWithin).Do(ctx, nodeapi.Request{Method: http.MethodPost, Address: n.Http, Target: target})
		if err == nil && a.StatusCode == http.StatusOK {
			return nil
		} else if err == nil {
			err = fmt.Errorf("%s answers %s: %s", n.Http, a.Status, a.Message())
		}
	}
	return err
}
