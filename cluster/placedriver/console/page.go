package console

import (
	"bytes"
	"embed"
	"errors"
	"fmt"
	"html/template"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/zankv/zankv/cluster/meta"
)

//go:embed static templates
var files embed.FS

// templates are parsed at the first request, because most processes never get one.
var templates = sync.OnceValue(func() *template.Template {
	return template.Must(template.New("").Funcs(formats).ParseFS(files, "templates/*.html"))
})

// visit is one request for a page.
type visit struct {
	*http.Request
	view *meta.View
	// ns is the namespace that the user has chosen, or the first one. It is nil if the cluster has none.
	ns *meta.NamespaceView
}

// builder returns the data of a page's template.
type builder func(v *visit) (any, error)

// frame is the data of the template "frame", which surrounds each page.
type frame struct {
	Page, Path, Cluster, Version string
	Tabs                         []tab
	Namespace                    string
	Namespaces                   []string
	Rendered                     time.Time
	Content                      template.HTML
}

// tab is an entry of the navigation. The script repeats a page's request every Refresh seconds.
type tab struct {
	Page, Title, Path string
	Refresh           int
}

var tabs = []tab{
	{"overview", "Overview", "/", 5},
	{"partitions", "Partitions", "/console/partitions", 5},
	{"keys", "Tables and keys", "/console/keys", 0},
	{"changefeeds", "Changefeeds and links", "/console/changefeeds", 5},
	{"conflicts", "Conflicts", "/console/conflicts", 0},
	{"changes", "Live changes", "/console/changes", 0},
	{"history", "Key history", "/console/history", 0},
}

// refusal is an error with its HTTP status.
type refusal struct {
	Status  int
	Message string
}

func (r *refusal) Error() string { return r.Message }

func refuse(status int, format string, args ...any) error {
	return &refusal{status, fmt.Sprintf(format, args...)}
}

// refusalOf takes an error without a status for one of the cluster.
func refusalOf(err error) *refusal {
	if r, ok := errors.AsType[*refusal](err); ok {
		return r
	}
	return &refusal{http.StatusServiceUnavailable, err.Error()}
}

func (c *Console) visit(r *http.Request) (*visit, error) {
	v := &visit{Request: r, view: c.opts.Meta.View()}
	name, all := r.FormValue("namespace"), namespaces(v.view)
	switch {
	case name == "" && len(all) == 0:
		return v, nil
	case name == "" && slices.Contains(all, "default"):
		name = "default"
	case name == "":
		name = all[0]
	case !slices.Contains(all, name):
		return v, refuse(http.StatusNotFound, "there is no namespace %.40q", name)
	}
	v.ns = v.view.Namespaces[name]
	return v, nil
}

// namespaces returns the sorted names of those that aren't deleted, databases included.
func namespaces(view *meta.View) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(view.Namespaces)), func(name string) bool {
		return view.Namespaces[name].Deleted()
	})
}

var errNoNamespace = refuse(http.StatusNotFound,
	"the cluster has no namespace yet: create one with placedriver ctl namespace create")

// mayRead returns an error unless the visitor may see the keys of the chosen namespace.
func (c *Console) mayRead(v *visit) error {
	if v.ns == nil {
		return errNoNamespace
	}
	if err := c.opts.Driver.MayRead(v.Request, v.ns.Name); err != nil {
		return refuse(http.StatusUnauthorized, "%s: %v", v.ns.Name, err)
	}
	return nil
}

// mayReadUnasked reports whether the visitor may see a namespace's keys without that namespace's login. The login
// for another one would count as a wrong password.
func (c *Console) mayReadUnasked(v *visit, namespace string) bool {
	r := v.Request
	if _, _, ok := v.login(); ok {
		r = r.Clone(r.Context())
		r.Header.Del("Authorization")
	}
	return c.opts.Driver.MayRead(r, namespace) == nil
}

// guarded lets only those build a page who may see the namespace's keys.
func (c *Console) guarded(build builder) builder {
	return func(v *visit) (any, error) {
		if err := c.mayRead(v); err != nil {
			return nil, err
		}
		return build(v)
	}
}

// page serves the template of the given name within the frame, or else an error within the frame.
func (c *Console) page(name string, build builder) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var data any
		v, err := c.visit(r)
		if err == nil {
			data, err = build(v)
		}
		status, shown := http.StatusOK, name
		if err != nil {
			why := refusalOf(err)
			status, shown, data = why.Status, "refusal", &refusal{why.Status, c.withAddresses(why.Message)}
		}
		f := frame{
			Page: name, Path: r.URL.Path, Cluster: c.opts.ClusterID, Version: c.opts.Version, Tabs: tabs,
			Namespaces: namespaces(v.view), Rendered: time.Now(),
		}
		if v.ns != nil {
			f.Namespace = v.ns.Name
		}
		var whole template.HTML
		if f.Content, err = render(shown, data); err == nil {
			whole, err = render("frame", f)
		}
		if err != nil {
			c.opts.Logger.Error("a page of the console can't be rendered", "page", name, "err", err)
			http.Error(w, "the page can't be rendered; see the placement driver's log", http.StatusInternalServerError)
			return
		}
		begin(w, status, "text/html; charset=utf-8")
		_, _ = w.Write([]byte(whole)) // fails only if the client has gone
	})
}

func render(name string, data any) (template.HTML, error) {
	var b bytes.Buffer
	err := templates().ExecuteTemplate(&b, name, data)
	return template.HTML(b.String()), err
}

const contentPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"form-action 'self'; base-uri 'none'; frame-ancestors 'none'"

// begin writes the header of an answer. With 401 a browser asks its user for a login.
func begin(w http.ResponseWriter, status int, contentType string) {
	h := w.Header()
	h.Set("Content-Type", contentType)
	h.Set("Content-Security-Policy", contentPolicy)
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "no-referrer")
	h.Set("Cache-Control", "no-store")
	if status == http.StatusUnauthorized {
		h.Set("WWW-Authenticate", `Basic realm="ZanKV", charset="UTF-8"`)
	}
	w.WriteHeader(status)
}

func serveStatic(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("X-Content-Type-Options", "nosniff")
	http.ServeFileFS(w, r, files, "static/"+r.PathValue("file"))
}
