package program

import (
	"strings"
	"testing"

	"github.com/urfave/cli/v2"
)

func TestNormalize(t *testing.T) {
	a := &cli.App{
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "nodes", Aliases: []string{"lookup"}, Usage: "`HOST:GRPC[,…]`"},
			&cli.StringFlag{Name: "namespace", Aliases: []string{"ns"}}, &cli.StringSliceFlag{Name: "table"},
			&cli.StringFlag{Name: "type", Usage: "`TYPES`"}, &cli.StringFlag{Name: "from", Usage: "`PLACE`"},
			&cli.StringFlag{Name: "password", Usage: "`PASSWORD`"}, &cli.StringFlag{Name: "uri"},
			&cli.IntFlag{Name: "qps"}, &cli.BoolFlag{Name: "json"},
			&cli.DurationFlag{Name: "wait"}, &cli.Int64Flag{Name: "rate", Usage: "`BYTES`"},
			&cli.StringFlag{Name: "cert", Usage: "`FILE`"},
		},
		Commands: []*cli.Command{{Name: "sub", Flags: []cli.Flag{&cli.IntFlag{Name: "qps"}}}},
	}
	t.Setenv("HOME", "/home/ada")
	const last = " is given 2 times: the last value counts"
	const refused = " is given 2 times, but takes one value: run the command once for each"
	for _, c := range [][3]string{
		{"--table a -table=b,c", "--table=a --table=b,c"},
		{"--nodes a:1 -lookup b:1,c:1", "--nodes=b:1,c:1", `--nodes is given 2 times: the last value counts ("b:1,c:1")`},
		{"--type kv --type set", "--type=kv,set"},
		{"--type kv,set --type set", "--type=kv,set"},
		{"--type kv --type=", "", "--type is given 2 times, and one of its lists is empty"},
		{"--type all --type set", "--type=all"},
		{"--from 0=2-1 --from 1=5m", "--from=0=2-1,1=5m"},
		{"--from 0=2-1 --from 5m", "--from=5m", "--from" + last + ` ("5m")`},
		{"--ns a --namespace a", "--namespace=a"},
		{"--ns a --namespace b", "", "--namespace" + refused},
		{"--json --json=false", "--json=false", "--json" + last + ` ("false")`},
		{"--password a --password b", "--password=b", "--password" + last},
		{"--uri a --uri s3://u:p@b", "--uri=s3://u:p@b", "--uri" + last},
		{"--qps 1 sub a", "sub --qps=1 a"},
		{"--qps 1 sub --qps 2", "sub --qps=2", "--qps" + last + ` ("2")`},
		{"--json sub", "sub", "--json is not an option of sub, and has no effect"},
		{"--table a sub", "", "--table is not an option of sub: leave it out"},
		{"--ns sub --uri --json", "--namespace=sub --uri=--json"},
		{"--qps 1 -- --qps 2", "--qps=1 -- --qps 2"},
		{"--ns a --ns b --help", "--ns a --ns b --help"},
		{"--qps", "--qps"},
		{"--wait 1d --rate 1.5KiB", "--wait=24h0m0s --rate=1536"},
		{"--rate 0x10", "--rate=0x10"},
		{"--cert=~/a,~/b --password=~/c", "--cert=/home/ada/a,/home/ada/b --password=~/c"},
		{"--wait 7", "", `--wait: "7": want a duration with a unit, as 90s, 15m, 36h or 7d`},
	} {
		args, said, err := normalize(a, strings.Fields("x "+c[0]))
		if err != nil {
			said = []string{err.Error()}
		}
		got := [3]string{c[0], strings.TrimPrefix(strings.Join(args, " "), "x "), strings.Join(said, "\n")}
		if got != c {
			t.Errorf("got %q, want %q", got, c)
		}
	}
}
