package app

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
	usage := "show the TLS modes, certificates and clients without TLS; or set a mode: accept, prefer or require"
	tls := command("tls", "[MODE]", usage, setTLS,
		&cli.BoolFlag{Name: "clients", Usage: "set the mode only for the Redis ports and HTTP"},
		&cli.BoolFlag{Name: "nodes", Usage: "set the mode only for raft and gRPC"},
		&cli.BoolFlag{Name: "force", Usage: "set it even if nodes or clients would be cut off"})
	set, show := tls.Action, command("tls", "", usage, showTLS).Action
	tls.Action = func(c *cli.Context) error {
		if c.NArg() > 0 || c.Bool("clients") || c.Bool("nodes") || c.Bool("force") {
			return set(c)
		}
		return show(c)
	}
	return tls
}

func showTLS(c *cli.Context, d *drivers) error {
	var s placedriver.TLSState
	if err := d.askLeader(c.Context, "/cluster/tls", &s); err != nil {
		return err
	}
	return printTLS(c, &s)
}

func setTLS(c *cli.Context, d *drivers) error {
	mode, err := secure.ParseMode(c.Args().First())
	if err != nil {
		return failure.Misuse(err)
	}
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
	row = append(row, c.Name, term.Time(c.Expires.UnixNano()))
	return append(row, fmt.Sprintf("%.8s", c.Authority), strings.Join(trusted, ","))
}
