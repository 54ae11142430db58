package admin

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/zankv/zankv/cdc/base/redact"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/cluster/partition"
)

// checksumWait bounds the wait for a position that isn't applied yet.
const checksumWait = 30 * time.Second

// checksum answers GET /cluster/checksum/<namespace>-<n>?at=<term-index>. Without at, it is the
// checksum of the current state. watermark (ns) and wall (ms) can be given so that the checksums of
// two clusters use the same ones.
func (a *API) checksum(w http.ResponseWriter, req *http.Request) {
	r, status, err := a.o.Table.ReplicaOf(req.PathValue("partition"))
	if err != nil {
		nodeapi.Refuse(w, status, err)
		return
	}
	of, err := checksumOf(req.URL.Query())
	if err != nil {
		nodeapi.Refuse(w, http.StatusBadRequest, err)
		return
	}
	answer := nodeapi.Checksum{
		Partition: r.Name(), Cluster: a.o.ClusterID, IsLeader: r.Leading(), Now: a.o.Now().UnixNano(),
	}
	if s, ok := r.State(); ok {
		answer.LastEvent, answer.Clock = s.LastEvent.String(), s.Clock
	}
	answer.Checksum, err = r.ChecksumOf(req.Context(), of)
	switch {
	case errors.Is(err, partition.ErrPast):
		nodeapi.Refuse(w, http.StatusConflict, err)
	case errors.Is(err, context.DeadlineExceeded):
		nodeapi.Refuse(w, http.StatusRequestTimeout, err)
	case err != nil: // it may name a damaged key, and anybody may ask
		nodeapi.Refuse(w, http.StatusInternalServerError, errors.New(redact.Data(err.Error())))
	default:
		nodeapi.Reply(w, answer)
	}
}

func checksumOf(query url.Values) (of partition.ChecksumOf, err error) {
	of.Wait = checksumWait
	if text := query.Get("at"); text != "" {
		if of.At, err = event.ParsePosition(text); err != nil {
			return of, err
		}
	}
	for name, to := range map[string]*int64{"watermark": &of.Watermark, "wall": &of.Wall} {
		if text := query.Get(name); text != "" {
			if *to, err = strconv.ParseInt(text, 10, 64); err != nil {
				return of, fmt.Errorf("%s: %w", name, err)
			}
		}
	}
	return of, nil
}
