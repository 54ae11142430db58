package roles

import (
	"bufio"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"
)

// browse sends a GET with a browser's login.
func (c *caller) browse(url, user, password string) *http.Response {
	req, err := http.NewRequestWithContext(c.t.Context(), http.MethodGet, "http://"+url, nil)
	c.must(err)
	req.SetBasicAuth(user, password)
	resp, err := c.web.Do(req)
	c.must(err)
	c.t.Cleanup(func() { _ = resp.Body.Close() })
	return resp
}

// The driver has the token, so the nodes would show it everything.
func TestConsoleShowsKeysByTheLogin(t *testing.T) {
	inWorld(t, setup{token: token}, func(w *world) {
		cl := w.cluster(home, firstNode)
		cl.startDriver()
		shop := w.as(tokenHolder).redis(cl.nodes[0].shared, shopLogin)
		shop.want("SET orders:1 the-value", "+OK")
		stranger := w.as(role{name: "browser", address: strangerAddress})
		for _, login := range []struct {
			user, password string
			admitted       bool
		}{
			{"shop", password, true}, {"@operator", token, true},
			{"@operator", password, false}, {"shop", token, false}, {"billing", "the-password-of-billing", false},
		} {
			for _, page := range []string{"keys?", "history?key=orders:1&"} {
				resp := stranger.browse(cl.driver+"/console/"+page+"namespace=shop", login.user, login.password)
				body, err := io.ReadAll(resp.Body)
				w.must(err)
				if shown := strings.Contains(string(body), "<bdi>orders"); shown != login.admitted ||
					(resp.Header.Get("WWW-Authenticate") == "") != login.admitted {
					t.Errorf("%s as %+v: %s %s", page, login, resp.Status, body)
				}
			}
		}
		if resp := stranger.browse(cl.driver+"/cluster/tls", "@operator", token); resp.StatusCode != http.StatusForbidden {
			t.Errorf("the API takes a browser's login for the token: %s", resp.Status)
		}
	})
}

func TestLiveViewEndsWithTheRight(t *testing.T) {
	inWorld(t, setup{token: token}, func(w *world) {
		cl := w.cluster(home, firstNode)
		cl.startDriver()
		shop := w.as(tokenHolder).redis(cl.nodes[0].shared, shopLogin)
		shop.want("ACL SETUSER ann on >secret ~* +@read", "+OK")
		resp := w.as(role{address: strangerAddress}).browse(cl.driver+"/console/stream?namespace=shop", "ann", "secret")
		lines, end := bufio.NewScanner(resp.Body), time.Now().Add(time.Minute)
		await := func(text string) {
			for !strings.Contains(lines.Text(), text) {
				if !lines.Scan() || time.Now().After(end) || strings.Contains(lines.Text(), "after") {
					t.Fatalf("want %s, got %s %s", text, resp.Status, lines.Text())
				}
			}
		}
		await(`"live":true`)
		shop.want("SET before v", "+OK")
		await("before")
		shop.want("ACL SETUSER ann resetkeys", "+OK")
		shop.want("SET after v", "+OK")
		await("the right to read all keys")
	})
}
