package roles

import (
	"context"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/zankv/zankv/cdc/base/secure"
	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cluster/command"
)

// everywhere runs a test in each setup, with a caller for each role.
func everywhere(t *testing.T, test func(c *cluster, callers []*caller)) {
	for _, s := range []setup{byAddress, byToken, requiredTLS} {
		t.Run(s.name, func(t *testing.T) {
			inWorld(t, s, func(w *world) {
				c := w.cluster(home, firstNode)
				var callers []*caller
				for _, r := range allRoles {
					callers = append(callers, w.as(r))
				}
				test(c, callers)
			})
		})
	}
}

// A pattern is a string of its own that begins with a method, or any string that a mux gets.
var patternInSource = regexp.MustCompile(
	`(?m)(?:^\s*|[{,] ?|mux\.Handle\w*\()"((?:GET|HEAD|POST|PUT|PATCH|DELETE) /[^\s"]*)"|mux\.Handle\w*\("([^"]*)"`)

// routesOf returns the patterns in a package's source, from its muxes and from its table of rules.
func routesOf(t *testing.T, dir string) []string {
	root, err := testkit.Root()
	if err != nil {
		t.Fatal(err)
	}
	files, _ := filepath.Glob(filepath.Join(root, dir, "*.go")) // the pattern is valid
	parts, _ := filepath.Glob(filepath.Join(root, dir, "internal/*/*.go"))
	found := map[string]bool{}
	for _, file := range append(files, parts...) {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range patternInSource.FindAllStringSubmatch(string(text), -1) {
			if !strings.HasSuffix(file, "_test.go") {
				found[m[1]+m[2]] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(found))
}

var wildcards = strings.NewReplacer(
	"{namespace}", "shop", "{namespace...}", "shop", "{partition}", "shop-0", "{table}", "t", "{cluster}", "b",
	"{$}", "", "{file}", "logo.svg")

// tryRoutes sends each request without the parameters that would let it change much.
func tryRoutes(address string, routes map[string]string, callers []*caller) {
	for _, pattern := range slices.Sorted(maps.Keys(routes)) {
		method, path, _ := strings.Cut(wildcards.Replace(pattern), " ")
		switch {
		case path == "/console/stream":
			path += "?namespace=shop&op=none" // else it never ends
		case method == http.MethodGet:
			path += "?namespace=shop"
		case strings.Contains(path, "/schema/index/"):
			path += "?namespace=shop&table=t&indextype=hash_secondary"
		}
		for _, c := range callers {
			code, body := c.http(method, address+path)
			c.check(pattern, routes[pattern], code != http.StatusForbidden && code != http.StatusUnauthorized, body)
			if body == "404 page not found\n" || code == http.StatusMethodNotAllowed {
				c.t.Errorf("%s has a rule and no handler", pattern)
			}
		}
	}
}

func TestRoutesOfNodes(t *testing.T) {
	routes := expectations(t, "node", routesOf(t, "cluster/datanode"))
	everywhere(t, func(c *cluster, callers []*caller) { tryRoutes(c.nodes[0].http, routes, callers) })
}

func TestRoutesOfDrivers(t *testing.T) {
	routes := expectations(t, "driver", routesOf(t, "cluster/placedriver"))
	everywhere(t, func(c *cluster, callers []*caller) {
		c.startDriver()
		tryRoutes(c.driver, routes, callers)
	})
}

// methods returns all gRPC methods of ZanKV by their full names.
func methods() map[string]protoreflect.MethodDescriptor {
	all := map[string]protoreflect.MethodDescriptor{}
	for file := range protoregistry.GlobalFiles.RangeFiles {
		for i := 0; strings.HasPrefix(string(file.Package()), "zankv.") && i < file.Services().Len(); i++ {
			service := file.Services().Get(i)
			for j := range service.Methods().Len() {
				m := service.Methods().Get(j)
				all["/"+string(service.FullName())+"/"+string(m.Name())] = m
			}
		}
	}
	return all
}

// link is a changefeed as a syncer defines it.
func link() changefeed.Spec {
	s := changefeed.Spec{
		ID: "link", Namespace: "shop", SinkURI: "zankv://127.0.0.1:1", Runner: changefeed.RunBySyncer, Generation: 1,
	}
	s.SetDefaults()
	return s
}

// aboutShop makes a request name the namespace shop, or the changefeed link.
func aboutShop(m protoreflect.Message) {
	s := link()
	texts := map[protoreflect.Name]string{
		"namespace": s.Namespace, "id": s.ID, "sink_uri": s.SinkURI, "runner": s.Runner,
	}
	for fields, i := m.Descriptor().Fields(), 0; i < fields.Len(); i++ {
		switch f := fields.Get(i); {
		case f.Kind() == protoreflect.StringKind && texts[f.Name()] != "":
			m.Set(f, protoreflect.ValueOfString(texts[f.Name()]))
		case f.Name() == "scope" || f.Name() == "header" || f.Name() == "spec":
			aboutShop(m.Mutable(f).Message())
		}
	}
}

// call sends one message, and returns the error that comes instead of the first answer.
func call(ctx context.Context, conn *grpc.ClientConn, name string, m protoreflect.MethodDescriptor) error {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	stream, err := conn.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true, ClientStreams: true}, name)
	if err != nil {
		return err
	}
	request := dynamicpb.NewMessage(m.Input())
	aboutShop(request)
	_ = stream.SendMsg(request) // RecvMsg returns the reason
	_ = stream.CloseSend()
	return stream.RecvMsg(dynamicpb.NewMessage(m.Output()))
}

func TestMethods(t *testing.T) {
	all := methods()
	want := expectations(t, "grpc", slices.Collect(maps.Keys(all)))
	everywhere(t, func(cl *cluster, callers []*caller) {
		for _, c := range callers {
			conn := c.grpc(cl.nodes[0].grpc)
			for _, name := range slices.Sorted(maps.Keys(want)) {
				_ = cl.store.Changefeeds().Create(c.t.Context(), link()) // it exists, unless a call has removed it
				s := status.Convert(call(c.context(), conn, name, all[name]))
				admitted := s.Code() != codes.PermissionDenied && s.Code() != codes.Unauthenticated
				c.check(name, want[name], admitted, s.String())
				if s.Code() == codes.Unimplemented {
					c.t.Errorf("%s isn't served", name)
				}
			}
		}
	})
}

func TestRaftPort(t *testing.T) {
	everywhere(t, func(cl *cluster, callers []*caller) {
		for _, c := range callers {
			conn, err := c.dial(c.t.Context(), cl.nodes[0].raft)
			c.must(err)
			_, _ = conn.Write(make([]byte, 1000)) // no hello: the transport answers that
			answer, _ := io.ReadAll(conn)
			_ = conn.Close()
			want := c.certificate == secure.Node && c.of == home
			if s := c.standing(); !c.tls && !c.token { // the port has no place for a token
				want = s.member || s.operator
			}
			if (len(answer) > 0) != want {
				c.t.Errorf("%s: raft answers %q, want an answer: %t", c.name, answer, want)
			}
		}
	})
}

// commandLines returns a line for each command, and the names of those that need a rule.
func commandLines() (lines map[*command.Spec]string, ruled []string) {
	lines = map[*command.Spec]string{}
	for _, family := range command.All() {
		for _, s := range append([]*command.Spec{family}, family.Subcommands...) {
			if len(s.Subcommands) > 0 && s.Arity < -1 {
				continue // only its subcommands can be run
			}
			words := strings.Split(s.Name, "|")
			for len(words) < max(s.Arity, -s.Arity) {
				words = append(words, "1")
			}
			if s.Name == "config|set" {
				words[2] = "maxclients"
			}
			lines[s] = strings.Join(words, " ")
			if s.Scope == command.ScopeConnection && s.Refusal == "" && !strings.HasSuffix(s.Name, "|help") {
				ruled = append(ruled, s.Name)
			}
		}
	}
	return lines, ruled
}

// queue sends a command within a transaction, where it is checked and not run.
func (r *redis) queue(line string) string {
	r.do("MULTI")
	defer r.do("DISCARD")
	return r.do(line)
}

// TestCommands tries each command at the port of shop. There every role needs the password.
func TestCommands(t *testing.T) {
	lines, ruled := commandLines()
	want := expectations(t, "redis", ruled)
	everywhere(t, func(cl *cluster, callers []*caller) {
		for _, c := range callers {
			if c.password {
				continue // the same as another role, once that has logged in
			}
			before, after := c.redis(cl.nodes[0].shop), c.redis(cl.nodes[0].shop, "AUTH "+password)
			for spec, line := range lines {
				if spec.Flags&command.NoAuth != 0 {
					continue // TestLogins has them
				}
				if got := before.do(line); !strings.Contains(got, "NOAUTH") {
					c.t.Errorf("%s by %s without the password: got %q", line, c.name, got)
				}
				class, got := want[spec.Name], ""
				if class == "" {
					class = "anybody"
				}
				if spec.Flags&command.Unqueued != 0 {
					got = after.do(line)
					after.do("DISCARD")
				} else {
					got = after.queue(line)
				}
				c.check(line, class, !refusal.MatchString(got), got)
			}
		}
	})
}

var refusal = regexp.MustCompile(`NOPERM|NOAUTH|DENIED`)
