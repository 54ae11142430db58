package main

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cdc/base/secure"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/term"
	"github.com/zankv/zankv/cluster/placedriver"
)

func tlsCommand() *cli.Command {
	show := func(c *cli.Context, d *drivers) error {
		var s placedriver.TLSState
		if err := d.ask(c.Context, "/cluster/tls", &s); err != nil {
			return err
		}
		return printTLS(c, &s)
	}
	tls := command("tls", "", "show the TLS modes, the certificates, and who connects without TLS; or set a mode", show)
	tls.Subcommands = []*cli.Command{
		modeCommand(secure.Accept, "serve TLS and clear text; nodes fall back to clear text if TLS fails"),
		modeCommand(secure.Prefer, "serve TLS and clear text; every node needs a certificate, and dials only TLS"),
		modeCommand(secure.Require, "refuse clear text"),
	}
	return tls
}

func modeCommand(mode secure.Mode, usage string) *cli.Command {
	return command(string(mode), "", usage, func(c *cli.Context, d *drivers) error {
		change := url.Values{"force": {strconv.FormatBool(c.Bool("force"))}}
		for _, side := range []string{"clients", "nodes"} {
			if c.Bool(side) || c.Bool("clients") == c.Bool("nodes") {
				change.Set(side, string(mode))
			}
		}
		var s placedriver.TLSState
		if err := d.change(c.Context, "POST", "/cluster/tls", change, &s); err != nil {
			return err
		}
		return printTLS(c, &s)
	},
		&cli.BoolFlag{Name: "clients", Usage: "only for the Redis ports and HTTP"},
		&cli.BoolFlag{Name: "nodes", Usage: "only for raft and gRPC"},
		&cli.BoolFlag{Name: "force", Usage: "even if nodes or clients would be cut off"})
}

// printTLS prints the state. It returns an error that names the processes whose part of it is unknown.
func printTLS(c *cli.Context, s *placedriver.TLSState) (err error) {
	if c.Bool("json") {
		err = printJSON(c.App.Writer, s)
	} else {
		_, err = io.WriteString(c.App.Writer, describeTLS(s))
	}
	var unknown []string
	for _, p := range s.Processes {
		if p.Unknown != "" {
			unknown = append(unknown, p.String()+": "+p.Unknown)
		} else if p.Modes.Changed < s.Modes.Changed {
			unknown = append(unknown, p.String()+": it hasn't seen the modes in etcd yet")
		}
	}
	if err != nil || len(unknown) == 0 {
		return err
	}
	return failure.New(failure.Incomplete, "", "the modes are stored, but not checked at %s", strings.Join(unknown, "; "))
}

func describeTLS(s *placedriver.TLSState) string {
	processes := term.NewTable("PROCESS", "ADDRESS", "CLIENTS", "NODES", "CERTIFICATE", "EXPIRES", "AUTHORITY", "TRUSTS")
	clients := term.NewTable("WITHOUT TLS", "NAME", "AT", "PORT", "OPEN", "LAST SEEN")
	var notes []string
	listed := false
	for _, p := range s.Processes {
		processes.Row(processRow(&p)...)
		if c := p.Certificate; c == nil && p.Unknown == "" {
			notes = append(notes, p.String()+" has no certificate: all its connections are in clear text")
		} else if c != nil && c.Problem != "" {
			notes = append(notes, p.String()+" can't use its present files: "+c.Problem)
		}
		for _, address := range slices.Sorted(maps.Keys(p.Fallbacks)) {
			notes = append(notes, p.String()+" fell back to clear text: "+p.Fallbacks[address])
		}
		for _, c := range p.Plain {
			last := "now"
			if c.Open == 0 {
				last = term.Time(c.Last.UnixNano())
			}
			clients.Row(c.Address, cmp.Or(c.Name, term.None), p.Name, string(c.Kind)+" "+c.Port, strconv.Itoa(c.Open), last)
			listed = true
		}
	}
	var text strings.Builder // its writes can't fail
	fmt.Fprintf(&text, "TLS for clients: %s\nTLS for nodes: %s\n\n", s.Modes.Clients, s.Modes.Nodes)
	_, _ = processes.WriteTo(&text)
	if listed {
		text.WriteString("\n")
		_, _ = clients.WriteTo(&text)
	} else if !slices.ContainsFunc(s.Processes, func(p placedriver.TLSProcess) bool { return p.Certificate == nil }) {
		notes = append(notes, fmt.Sprintf("no connection without TLS in the last %.0f minutes", secure.Remembered.Minutes()))
	}
	if len(notes) > 0 {
		text.WriteString("\n")
	}
	for _, note := range notes {
		text.WriteString(term.Plain(note) + "\n")
	}
	return text.String()
}

func processRow(p *placedriver.TLSProcess) []string {
	row := []string{p.Name, p.Address, cmp.Or(string(p.Modes.Clients), "?"), cmp.Or(string(p.Modes.Nodes), "?")}
	c := p.Certificate
	if c == nil {
		return append(row, term.None, term.None, term.None, term.None)
	}
	var trusted []string
	for _, authority := range c.Trusted {
		trusted = append(trusted, fmt.Sprintf("%.8s", authority))
	}
	return append(row, c.Name, term.Time(c.Expires.UnixNano()), fmt.Sprintf("%.8s", c.Authority), strings.Join(trusted, ","))
}
