package main

import (
	"os"
	"os/user"
	"strconv"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cluster/meta"
)

// newEdit returns the record of a command that writes to etcd, for the nodes' audit logs. options are the
// settings that it gives to ns.
func newEdit(c *cli.Context, ns *meta.Namespace, options []*meta.Option) meta.Edit {
	e := meta.Edit{Time: time.Now().UTC(), User: author(c), Command: c.Command.HelpName, Settings: map[string]string{}}
	e.Host, _ = os.Hostname() // a machine without a name must not stop the change
	for _, o := range options {
		if e.Settings[o.Name] = o.Text(ns); o.Name == "password" && ns.Password != "" {
			e.Settings[o.Name] = "set"
		}
	}
	return e
}

// author names the user who runs the command.
func author(c *cli.Context) string {
	who := "uid " + strconv.Itoa(os.Getuid())
	if u, err := user.Current(); err == nil {
		who = "user " + u.Username
	}
	if name := os.Getenv("SUDO_USER"); name != "" {
		who += ", sudo by " + name
	}
	if name := c.String("etcd-user"); name != "" {
		who += ", etcd user " + name
	}
	return who
}
