package placedriver

import (
	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cluster/auth/access"
	"github.com/zankv/zankv/cluster/auth/acl"
	"github.com/zankv/zankv/cluster/meta"
)

// guarded returns what the rules need to know of a namespace.
func guarded(v *meta.View, ns *meta.NamespaceView) access.Namespace {
	home := database.Home(ns.Name, ns.Database)
	user := func(name string) access.User {
		if of := v.Namespaces[home]; of != nil {
			if u, err := acl.Load(name, acl.Record(of.Users[name])); err == nil && of.Users[name].Rules != "" {
				return u
			}
		}
		return nil
	}
	return access.Namespace{Name: ns.Name, Password: ns.Password, Home: home, User: user}
}

// ownData is for routes that change one namespace. Their handlers ask access.Rules.MayWrite.
var ownData = access.Rule{Needs: access.OpenNamespaces, Use: access.Write, Changes: true}

// httpRules says who may use each route of the HTTP API. A route without a rule is refused.
var httpRules = access.Table{
	"GET /ping":                              access.Public,
	"GET /info":                              access.Public,
	"GET /metrics":                           access.Public,
	"GET /loglevel":                          access.Public,
	"GET /namespaces":                        access.Public,
	"GET /datanodes":                         access.Public,
	"GET /listpd":                            access.Public,
	"GET /query/{namespace}":                 access.Public,
	"GET /learner/state":                     access.Public,
	"GET /cluster/stats":                     access.Public,
	"GET /cluster/steps":                     access.Public,
	"GET /cluster/health":                    access.Public,
	"GET /cluster/node/safe-to-stop":         access.Public,
	"GET /cluster/raft/forcenew/{partition}": access.Public,
	"POST /cluster/pd/tombstone":             access.Public, // only says what replaces it

	"GET /querytable/stats":         access.Keys,
	"GET /querytable/stats/{table}": access.Keys,
	"GET /cluster/indexes":          access.Keys,

	"GET /{$}":                   access.Public,
	"GET /console/partitions":    access.Public,
	"GET /console/static/{file}": access.Public,
	"GET /console/keys":          access.Keys,
	"GET /console/changefeeds":   access.Keys,
	"GET /console/conflicts":     access.Keys,
	"GET /console/history":       access.Keys,
	"GET /console/changes":       access.Keys,
	"GET /console/stream":        access.Keys,

	"POST /cluster/schema/index/add":   ownData,
	"DELETE /cluster/schema/index/del": ownData,

	"GET /tls":         access.Members,
	"GET /cluster/tls": {Needs: access.Operate},

	"POST /cluster/tls":                       access.Operators,
	"POST /loglevel/set":                      access.Operators,
	"POST /learner/start":                     access.Operators,
	"POST /learner/stop":                      access.Operators,
	"DELETE /namespace/rmlearner":             access.Operators,
	"POST /stable/nodenum":                    access.Operators,
	"POST /cluster/balance":                   access.Operators,
	"DELETE /cluster/steps":                   access.Operators,
	"POST /cluster/node/remove":               access.Operators,
	"DELETE /cluster/partition/remove_node":   access.Operators,
	"POST /cluster/raft/forcenew/{partition}": access.Operators,
	"POST /cluster/upgrade/begin":             access.Operators,
	"POST /cluster/upgrade/done":              access.Operators,
	"POST /cluster/upgrade/formats":           access.Operators,
	"POST /cluster/namespace/create":          access.Operators,
	"POST /cluster/namespace/meta/update":     access.Operators,
	"POST /cluster/namespace/delete":          access.Operators,
	"DELETE /cluster/namespace/delete":        access.Operators,
	"POST /cluster/namespace/grow":            access.Operators,
	"DELETE /cluster/namespace/grow":          access.Operators,
	"POST /cluster/namespace/undelete":        access.Operators,
}
