package main

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cdc/base/secure"
	"github.com/zankv/zankv/cdc/base/shell"
	"github.com/zankv/zankv/cli/internal/term"
	"github.com/zankv/zankv/cluster/local"
)

// printReady prints the cluster's addresses and the first commands to try. It does so in one write,
// so that a program that waits for the first line can read the other lines, too.
func printReady(c *cli.Context, cluster *local.Cluster) {
	w := new(bytes.Buffer)
	printAddresses(w, cluster, c.Bool("tls"))
	printIgnoredFlags(w, c, cluster)
	if n := cluster.Partitions(); n > 1 {
		fmt.Fprintf(w, "note: keys are spread over %d partitions, so tail --partition 0 misses most of them, and most\n"+
			"  job queues fail with CROSSSLOT. To get a cluster that is like a single Redis, start with\n"+
			"  --partitions 1 and a new --data-dir.\n", n)
	}
	if cluster.Exposed() {
		printExposure(w, c, cluster)
	}
	printHints(w, c, cluster)
	_, _ = c.App.Writer.Write(w.Bytes())
}

// printAddresses begins with the address for ordinary clients.
func printAddresses(w io.Writer, c *local.Cluster, tls bool) {
	partitions := term.Count(c.Partitions(), "partition")
	if first := c.Addresses()[0]; first.Namespace != "" {
		fmt.Fprintf(w, "ready: Redis clients %s (namespace %s, %s)\n", first.Namespace, local.Namespace, partitions)
	} else {
		fmt.Fprintf(w, "ready: Redis clients %s (keys are %s:TABLE:KEY, %s)\n", first.Redis, local.Namespace, partitions)
	}
	if c.DriverAddress() != "" {
		scheme := "http"
		if tls {
			scheme = "https"
		}
		fmt.Fprintf(w, "ready: web console %s://%s/\n", scheme, c.DriverAddress())
	}
	fmt.Fprintf(w, "ready: etcd %s\n", c.EtcdEndpoint())
	for i, a := range c.Addresses() {
		fmt.Fprintf(w, "  node %d: redis %s  http %s  grpc %s", c.NodeID(i), a.Redis, a.HTTP, a.GRPC)
		if a.Namespace != "" {
			fmt.Fprintf(w, "  namespace %s on %s", local.Namespace, a.Namespace)
		}
		if a.Cluster != "" {
			fmt.Fprintf(w, "  cluster port %s", a.Cluster)
		}
		if a.Sentinel != "" {
			fmt.Fprintf(w, "  sentinel port %s", a.Sentinel)
		}
		fmt.Fprintln(w)
	}
	if c.DriverAddress() != "" {
		fmt.Fprintf(w, "  placement driver: http %s\n", c.DriverAddress())
	}
}

// printExposure says what other machines may do.
func printExposure(w io.Writer, c *cli.Context, cluster *local.Cluster) {
	fmt.Fprintf(w, "warning: all ports but etcd's are open on %s. Anybody can read health and metrics.\n",
		c.String("host"))
	if who := c.String("allow"); who == "none" {
		fmt.Fprintln(w, "  With --allow none, other machines need a namespace's password for its data.")
	} else {
		if who == "all" {
			who = "any address"
		}
		fmt.Fprintf(w, "  Clients from %s (--allow)\n  can read and write all data without a password", who)
		if !c.Bool("tls") {
			fmt.Fprint(w, ". They are operators, too: they can change\n  the cluster, and write files as this process")
		}
		fmt.Fprintln(w, ".")
	}
	if host, _, _ := net.SplitHostPort(cluster.Addresses()[0].GRPC); net.ParseIP(host).IsLoopback() {
		fmt.Fprintf(w, "note: Redis Cluster clients and the tools are sent on to %s. On another machine or in\n"+
			"  another container they need --advertise; ordinary Redis clients don't.\n", host)
	}
}

// printHints prints commands that work as printed, in the directory where zankv was started.
func printHints(w io.Writer, c *cli.Context, cluster *local.Cluster) {
	first := cluster.Addresses()[0]
	redis, options := "redis-cli", ""
	if cert, key, ca := cluster.Operator(); ca != "" {
		redis += " --tls --cacert " + shell.Word(ca)
		options = " " + tlsOptions(secure.Files{Cert: cert, Key: key, CA: ca})
	}
	address, key := first.Namespace, "greeting"
	if address == "" {
		address, key = first.Redis, local.Namespace+":demo:greeting"
	}
	host, port, _ := net.SplitHostPort(address)
	if host != "127.0.0.1" {
		redis += " -h " + host
	}
	command := "set " + key + " hello"
	if c.Bool("syncer-write-only") || c.Bool("start-closed") {
		command = "get " + key
	}
	fmt.Fprintf(w, "try:\n  %s -p %s %s\n", redis, port, command)
	fmt.Fprintf(w, "  %s tail%s --nodes %s --namespace %s --partition all --from earliest\n",
		sibling("zankv-cdc"), options, shell.Word(first.GRPC), local.Namespace)
	if cluster.DriverAddress() != "" {
		fmt.Fprintf(w, "  %s ctl partition list%s --nodes %s\n",
			sibling("placedriver"), options, shell.Word(first.GRPC))
	}
}

// sibling names another program the way this one was called: in the same directory, or through PATH.
func sibling(name string) string {
	dir := os.Args[0][:strings.LastIndexByte(os.Args[0], filepath.Separator)+1]
	return shell.Word(dir + name)
}
