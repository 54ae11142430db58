package program

import (
	"strings"
	"testing"

	"github.com/urfave/cli/v2"
)

func TestHelpLayout(t *testing.T) {
	long := strings.Repeat("a", 40)
	var got strings.Builder
	printHelp(&got, "", &cli.Command{
		HelpName: "zankv x", Usage: "do it", UsageText: "zankv x --a " + long + " \\\n [--b " + long + " [,…]]",
		Description: strings.ReplaceAll(`One
paragraph A A A.

Steps:
   one  A A \
        A
Example:
   zankv x --a A --b A | jq 'a b'`, "A", long),
		Flags: []cli.Flag{
			&cli.BoolFlag{Name: "quiet", Aliases: []string{"q"}, Usage: "say nothing"},
			&cli.StringFlag{Name: "dir", Value: "data", EnvVars: []string{"DIR"}, Usage: "`DIR` " + long + " " + long},
			&cli.IntFlag{Name: long, DefaultText: "all", Usage: "only `N`"},
			&cli.StringFlag{Name: "old", Hidden: true},
			&cli.StringFlag{Name: "ca", Category: "TLS:", Usage: "a `FILE`"},
		},
	})
	want := strings.ReplaceAll(`NAME:
   zankv x - do it

USAGE:
   zankv x --a @
      [--b @ [,…]]

DESCRIPTION:
   One paragraph @ @
   @.

   Steps:
      one  @ @
           @
   Example:
      zankv x --a @ \
        --b @ | jq 'a b'

OPTIONS:
   --quiet, -q  say nothing
   --dir DIR    DIR @
                @ (default: data) [$DIR]
   --@ N
                only N (default: all)

TLS:
   --ca FILE  a FILE
`, "@", long)
	if got.String() != want {
		t.Errorf("got\n%s\nwant\n%s", &got, want)
	}
}
