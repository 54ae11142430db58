package roles

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/worker"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cluster/datanode"
	"github.com/zankv/zankv/cluster/engine"
)

// mark returns a text that only the readers of a namespace may see.
func mark(namespace, what string) string { return "MARK_" + namespace + "_" + what }

// ailing is a store with a damaged key, and with one that is slow once after ill was set.
type ailing struct {
	engine.Engine
	w   *world
	ill *atomic.Bool
}

func (e ailing) NewIterator(lower, upper []byte) (engine.Iterator, error) {
	if bytes.Contains(lower, []byte("_slow")) && e.ill.Swap(false) {
		e.w.pause(3 * time.Second)
	}
	return e.Engine.NewIterator(lower, upper)
}

func (e ailing) Get(dst, key []byte) ([]byte, bool, error) {
	if bytes.Contains(key, []byte("_damaged")) {
		return nil, false, engine.ErrCorrupt
	}
	return e.Engine.Get(dst, key)
}

// echoing stands for a webhook whose refusal repeats a value. A bubble can't reach a real one.
type echoing struct{}

func openEchoing(*changefeed.Spec) (changefeed.Sink, error) { return echoing{}, nil }

func (echoing) Open(_ context.Context, t changefeed.Target) (changefeed.Writer, error) {
	return nil, fmt.Errorf("503 Service Unavailable: %s", mark(t.Spec.Namespace, "echo"))
}

func (echoing) Close() error { return nil }

// troubledCluster returns a cluster with marked data and secrets, and with findings and errors that name data.
func (w *world) troubledCluster() *cluster {
	var ill atomic.Bool
	w.tune = func(o *datanode.Options) {
		open := o.OpenEngine
		o.OpenEngine = func(dir string) (engine.Engine, error) {
			e, err := open(dir)
			return ailing{e, w, &ill}, err
		}
		o.Changefeeds.Off, o.Changefeeds.Sinks = false, map[string]worker.OpenSink{"https": openEchoing}
		o.Memory.Changefeeds = 64 << 20
	}
	cl, operator, ctx := w.cluster(home, firstNode), w.as(certifiedPerson), w.t.Context()
	cl.startDriver()
	n := cl.nodes[0]
	conn := operator.grpc(n.grpc)
	for ns, login := range map[string]string{"shop": shopLogin, "open": "AUTH open any"} {
		r := operator.redis(n.shared, login, "CONFIG SET slowlog-log-slower-than 0", "ACL SETUSER ann on >SECRET",
			"SET "+mark(ns, "table")+":k "+mark(ns, "value"),
			"FT.CREATE i PREFIX 1 "+mark(ns, "prefix")+" SCHEMA price NUMERIC")
		hook := changefeed.Spec{ID: ns, Namespace: ns, SinkURI: webhook, Generation: 1}
		hook.SetDefaults()
		w.must(cl.store.Changefeeds().Create(ctx, hook))
		w.interruptFullSync(conn, ns)
		r.want("ZADD "+mark(ns, "slow")+" 1 a 2 b 3 c", ":3")
		ill.Store(true)
		r.want("ZREMRANGEBYSCORE "+mark(ns, "slow")+" 2 2", ":1")
		r.want("INCR "+mark(ns, "damaged"), "-")
	}
	operator.http(http.MethodPost, n.http+"/synceronly?enable=true&namespace=billing")
	_, err := replaypb.NewImportClient(conn).Begin(ctx, &replaypb.ImportRequest{
		Namespace: "billing", Owner: 1, Status: fmt.Appendf(nil, `{"problem": %q}`, mark("billing", "import")),
	})
	w.must(err)
	w.pause(25 * time.Second) // for the checks of the node and the driver
	return cl
}

// interruptFullSync sends the first chunk of a full sync, and then one that doesn't continue it.
func (w *world) interruptFullSync(conn *grpc.ClientConn, ns string) {
	ctx, replay, base := w.t.Context(), replaypb.NewReplayClient(conn), &replaypb.Position{Term: 1, Index: 9}
	now := time.Now().UnixNano()
	_, err := replay.Begin(ctx, &replaypb.BeginRequest{
		Namespace: ns, Sender: senderOf(ns), Base: base, Time: now, Horizons: map[string]int64{"b": now},
	})
	w.must(err)
	for i, chunk := range []*replaypb.ChunkHeader{
		{Base: base, Through: []byte(mark(ns, "copied"))},
		{Base: base, After: []byte(mark(ns, "gap")), Through: []byte("z")},
	} {
		stream, err := replay.Apply(ctx)
		w.must(err)
		w.must(stream.Send(&replaypb.ApplyRequest{Last: true, Header: &replaypb.Header{
			Namespace: ns, Sender: senderOf(ns), Names: []string{"", "b"}, Covers: &replaypb.Header_Chunk{Chunk: chunk},
		}}))
		if _, err = stream.CloseAndRecv(); (err == nil) != (i == 0) {
			w.t.Fatalf("chunk %d: %v", i, err)
		}
	}
}

// readRoutes adds the answers of a port's GET routes, for each namespace.
func (c *caller) readRoutes(answers map[string]string, port, address string, routes []string) {
	for _, pattern := range routes {
		path, ok := strings.CutPrefix(wildcards.Replace(pattern), "GET ")
		if !ok || path == "/console/stream" { // that one never ends
			continue
		}
		for _, ns := range []string{"", "shop", "open", "billing"} {
			target := path
			if ns != "" {
				target = strings.ReplaceAll(path, "shop", ns) + "?table_detail=true&namespace=" + ns
			}
			_, body := c.http(http.MethodGet, address+target)
			answers[port+" "+path] += body
		}
	}
}

// readMethods adds the answers of the gRPC methods that only read, for shop.
func (c *caller) readMethods(answers map[string]string, address string) {
	conn := c.grpc(address)
	for name, m := range methods() {
		if !readingMethod.MatchString(name) {
			continue
		}
		ctx, cancel := context.WithTimeout(c.context(), 10*time.Millisecond)
		stream, err := conn.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true}, name)
		c.must(err)
		request, answer := dynamicpb.NewMessage(m.Input()), dynamicpb.NewMessage(m.Output())
		aboutShop(request)
		for err = stream.SendMsg(request); err == nil; err = stream.RecvMsg(answer) {
			raw, _ := proto.Marshal(answer) // it was just decoded
			answers[name] += string(raw)
		}
		answers[name] += err.Error()
		cancel()
	}
}

var readingMethod = regexp.MustCompile(
	`/(Read\w*|List|Get|Status|Partitions|Snapshot|Subscribe|Consumers|Topology|Places|Groups|Export)$|Compare/`)

// readCommands adds the replies of the commands that describe a whole node.
func (c *caller) readCommands(answers map[string]string, address string) {
	r := c.redis(address)
	if c.password {
		r.want(shopLogin, "+OK")
	}
	for _, line := range []string{
		"INFO everything", "CLIENT LIST", "SLOWLOG GET 1000", "CONFIG GET *", "LATENCY DOCTOR", "MEMORY DOCTOR",
		"ACL LOG", "FT._LIST", "PUBSUB CHANNELS",
	} {
		answers[line] = r.do(line)
	}
}

// forbidden returns the texts that the manual doesn't give to a caller.
func (c *caller) forbidden() []string {
	s := c.standing()
	all := []string{"SECRET", token, password}
	if s.member || s.syncer {
		return all
	}
	for ns, may := range map[string]bool{"shop": s.password, "open": s.allowed, "billing": false} {
		if !may {
			all = append(all, mark(ns, ""))
		}
	}
	return append(all, stored()["shop"], stored()["billing"])
}

// search fails the test if an answer has a forbidden text: as it is, in hexadecimal or in Base64.
func (c *caller) search(answers map[string]string) {
	for _, text := range c.forbidden() {
		whole := []byte(text[:len(text)/3*3]) // later bytes don't change its Base64
		for _, form := range []string{text, hex.EncodeToString([]byte(text)), base64.StdEncoding.EncodeToString(whole)} {
			for request, answer := range answers {
				if i := strings.Index(answer, form); i >= 0 {
					c.t.Errorf("%s: %s shows %.200q", c.name, request, answer[max(0, i-100):])
				}
			}
		}
	}
}

func TestNoRoleSeesDataOfOthers(t *testing.T) {
	ofNodes, ofDrivers := routesOf(t, "cluster/datanode"), routesOf(t, "cluster/placedriver")
	inWorld(t, byToken, func(w *world) {
		cl, answers := w.troubledCluster(), map[string]string{}
		var all sync.WaitGroup // at the same time, because some findings last only a minute
		for _, r := range allRoles {
			c, n, own := w.as(r), cl.nodes[0], map[string]string{}
			if r == certifiedPerson {
				own = answers
			}
			all.Go(func() {
				c.readCommands(own, n.shared)
				c.readRoutes(own, "node", n.http, ofNodes)
				c.readRoutes(own, "driver", cl.driver, ofDrivers)
				c.readMethods(own, n.grpc)
				c.search(own)
			})
		}
		all.Wait()
		// The operator's answers prove that the marks were there to be found.
		for request, marks := range map[string]string{
			"node /health": "open_slow shop_slow open_damaged billing_import", "node /stats": "shop_echo shop_table",
			"node /logsync/stats": "shop_copied", "node /syncer/runnings": "shop_gap", "SLOWLOG GET 1000": "open_value",
			"driver /cluster/health":         "slow-command replica-damaged import-stuck",
			"/zankv.replay.v1.Replay/Places": "shop_copied",
		} {
			for want := range strings.FieldsSeq(marks) {
				if !strings.Contains(answers[request], want) {
					t.Errorf("%s doesn't show %s to the operator: %.500q", request, want, answers[request])
				}
			}
		}
	})
}
