package georep

import (
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/client/problem"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/cluster/peer/equal"
)

// initState holds the latest normal init that was started on this node.
type initState struct {
	sync.Mutex
	last InitReply
}

// InitReply describes a normal init.
type InitReply struct {
	Running bool           `json:"running"`
	Source  string         `json:"source,omitempty"`
	Begun   *time.Time     `json:"begun,omitempty"`
	Ended   *time.Time     `json:"ended,omitempty"`
	Done    bool           `json:"done"`
	Message string         `json:"message,omitempty"`
	Result  *equal.Adopted `json:"result,omitempty"`
}

// tellNormalInit answers GET /syncer/normalinit with the latest normal init that was started here.
func (c *Clusters) tellNormalInit(w http.ResponseWriter, _ *http.Request) {
	c.normalInit.Lock()
	defer c.normalInit.Unlock()
	nodeapi.Reply(w, c.normalInit.last)
}

// begin records the start of a normal init. It returns false if another one is running.
func (s *initState) begin(source string, now time.Time) bool {
	s.Lock()
	defer s.Unlock()
	if s.last.Running {
		return false
	}
	s.last = InitReply{Running: true, Source: source, Begun: &now}
	return true
}

func (s *initState) end(done *equal.Adopted, err error, now time.Time) InitReply {
	s.Lock()
	defer s.Unlock()
	s.last.Running, s.last.Ended, s.last.Result, s.last.Done = false, &now, done, err == nil
	if err != nil {
		s.last.Message = err.Error()
	}
	return s.last
}

// initRequest holds the parameters of a POST.
type initRequest struct {
	source    []string
	namespace string
	force     bool
}

func parseInit(req *http.Request) (r initRequest, err error) {
	query := req.URL.Query()
	if query.Get("source") == "" {
		return r, errors.New("source is missing: give HOST:GRPC of a node of the cluster that has the same data, " +
			"and whose later changes this one should receive: POST " +
			"/syncer/normalinit?source=10.0.0.1:12382&namespace=default[&force=true]")
	}
	r.source, r.namespace = strings.Split(query.Get("source"), ","), query.Get("namespace")
	if r.namespace == "" {
		return r, errors.New("namespace is missing")
	}
	if err := meta.ValidateNamespaceName(r.namespace); err != nil {
		return r, err
	}
	if text := query.Get("force"); text != "" {
		r.force, err = strconv.ParseBool(text)
	}
	return r, err
}

// doNormalInit answers POST /syncer/normalinit?source=HOST:GRPC[,…]&namespace=<name>[&force=true].
// It is for two clusters with equal content: this one then continues from the source's current
// positions, without a full sync. Any node can be asked. Status 409 means that the contents differ.
// Then nothing was adopted, unless force was given.
func (c *Clusters) doNormalInit(w http.ResponseWriter, req *http.Request) {
	want, err := parseInit(req)
	if err != nil {
		nodeapi.Refuse(w, http.StatusBadRequest, err)
		return
	}
	if !c.normalInit.begin(strings.Join(want.source, ","), time.Now()) {
		nodeapi.Refuse(w, http.StatusConflict,
			errors.New("another normal init is running here: GET /syncer/normalinit tells"))
		return
	}
	done, err := c.adopt(req, &want)
	answer := c.normalInit.end(done, err, time.Now())
	if err != nil {
		c.o.Logger.Warn("normal init failed", "source", want.source, "namespace", want.namespace, "error", err)
	} else {
		c.o.Logger.Info("normal init", "source", done.Source,
			"namespace", want.namespace, "equal", done.Equal, "forced", want.force)
	}
	nodeapi.ReplyStatus(w, initStatus(err), answer)
}

func initStatus(err error) int {
	p, named := problem.Of(err)
	switch {
	case err == nil:
		return http.StatusOK
	case errors.Is(err, equal.ErrDiffer):
		return http.StatusConflict
	case named && p.Kind == problem.Unknown:
		return http.StatusNotFound
	}
	return http.StatusServiceUnavailable
}

func (c *Clusters) adopt(req *http.Request, want *initRequest) (_ *equal.Adopted, err error) {
	source, err := equal.DialWith(c.o.Dial, want.source)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, source.Close()) }()
	here, err := c.dialSelf()
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, here.Close()) }()
	return equal.Adopt(req.Context(), source, here, want.namespace, equal.AdoptOptions{Force: want.force})
}

// dialSelf connects to this cluster in the same way as another cluster does.
func (c *Clusters) dialSelf() (*equal.Cluster, error) {
	return equal.DialWith(c.o.Dial, []string{c.o.Address}, direct.PinTo(c.o.ClusterID))
}

// setIndex answers ZanKV's POST /syncer/setindex/<cluster> with an error. A position set by hand
// could skip changes, or need entries that are gone.
func setIndex(w http.ResponseWriter, req *http.Request) {
	nodeapi.Refuse(w, http.StatusNotImplemented,
		fmt.Errorf("a position of cluster %.80q can't be set manually. If both clusters have the same data, POST "+
			"/syncer/normalinit?source=HOST:GRPC&namespace=NAME adopts its current positions; otherwise its "+
			"syncer does a full sync", req.PathValue("cluster")))
}
