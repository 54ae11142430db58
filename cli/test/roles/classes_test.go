package roles

import (
	"os"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/secure"
)

// standing is what the manual says that a role is in a setup.
type standing struct {
	operator bool
	member   bool // a node or the operator, who needs no namespace's password
	syncer   bool
	allowed  bool // it gets the namespaces without a password
	password bool // it has the password of shop
}

func (c *caller) standing() standing {
	certified := c.of == home && (c.certificate == secure.Operator || c.certificate == secure.Node)
	proven := certified || c.token && c.setup.token != ""
	known := c.address != strangerAddress
	required := c.setup.mode == secure.Require
	return standing{
		operator: proven || known && c.setup.token == "" && !required,
		member:   proven || c.address == firstNode && !required,
		syncer:   c.certificate == secure.Syncer || c.certificate == secure.Node && c.of != home,
		allowed:  proven || known,
		password: c.password,
	}
}

// shop reports whether it may use the namespace shop.
func (s standing) shop() bool { return s.member || s.password }

// classes say who gets a request. All requests that name a namespace name shop.
var classes = map[string]func(s standing) bool{
	"anybody":           func(standing) bool { return true },
	"namespace":         standing.shop,
	"allowed+namespace": func(s standing) bool { return s.allowed && s.shop() },
	"replication":       func(s standing) bool { return s.shop() || s.syncer },

	"member":             func(s standing) bool { return s.member },
	"cluster":            func(s standing) bool { return s.member || s.operator },
	"cluster+namespace":  func(s standing) bool { return s.member || s.operator && s.password },
	"syncer":             func(s standing) bool { return s.member || s.operator || s.syncer },
	"syncer+namespace":   func(s standing) bool { return s.member || s.operator && s.password || s.syncer },
	"operator":           func(s standing) bool { return s.operator },
	"operator+namespace": func(s standing) bool { return s.operator && s.shop() },
}

const requestsFile = "testdata/requests.txt"

// expectations returns the classes of a port's requests. It fails the test unless the file has exactly these.
func expectations(t *testing.T, port string, requests []string) map[string]string {
	t.Helper()
	text, err := os.ReadFile(requestsFile)
	if err != nil {
		t.Fatal(err)
	}
	listed, found := map[string]string{}, map[string]string{}
	for line := range strings.Lines(string(text)) {
		if words := strings.Fields(line); len(words) > 2 && words[0] == port {
			listed[strings.Join(words[2:], " ")] = words[1]
		}
	}
	for _, request := range requests {
		if classes[listed[request]] == nil {
			t.Errorf("%s lacks a line \"%s CLASS %s\"; the port's table needs a rule, too", requestsFile, port, request)
			continue
		}
		found[request] = listed[request]
	}
	for request := range listed {
		if found[request] == "" {
			t.Errorf("%s: there is no %s at the port %s", requestsFile, request, port)
		}
	}
	return found
}

// check compares the outcome of a request with its class.
func (c *caller) check(request, class string, admitted bool, answer string) {
	c.t.Helper()
	if want := classes[class](c.standing()); admitted != want {
		c.t.Errorf("%s, for %s, by %s: admitted is %t, want %t: %.150s", request, class, c.name, admitted, want, answer)
	}
}
