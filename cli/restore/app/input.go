package app

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cdc/base/s3"
	"github.com/zankv/zankv/cli/internal/backup/backupdir"
	"github.com/zankv/zankv/cli/internal/backup/convert"
	"github.com/zankv/zankv/cli/internal/backup/pitr"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/program"
)

// input finds the backups to restore. It may have to make them first, of other ones.
func (j *job) input() error {
	c := j.c
	to, err := moment(c)
	if err != nil {
		return err
	}
	path := c.String("data")
	if strings.HasSuffix(path, ".rdb") {
		path, err = convertRDB(j, path)
	} else {
		j.chosen, err = chooseBackup(j, path, &to)
		path = cmp.Or(j.chosen, path)
	}
	if err != nil {
		return err
	}
	b, err := backupdir.Open(path)
	if err != nil {
		return err
	}
	if b.Manifest == nil {
		j.say("warning: " + b.Lacks())
	}
	scattered, err := convert.IsOriginal(b)
	if err == nil && (scattered || b.Manifest == nil && c.IsSet("only")) {
		dir := hidden(b.Dir, "original", path)
		if err = j.temporary.add(dir); err == nil {
			b, err = convert.FromOriginal(c.Context, b, dir, j.say)
		}
	}
	if err != nil {
		return err
	}
	if err := j.choose(b); err != nil {
		return err
	}
	if hasMoment(c) || c.IsSet("archive") || c.IsSet("only") {
		return j.advance(to)
	}
	return nil
}

// convertRDB makes a backup of an RDB file, and returns its folder.
func convertRDB(j *job, path string) (string, error) {
	if s3.Is(path) {
		return "", failure.Misuse(errors.New("--data: copy the RDB file to this machine first"))
	}
	if j.namespace == "" {
		return "", failure.Misuse(errors.New("--namespace is missing: an RDB file doesn't name the namespace"))
	}
	dir := hidden(filepath.Dir(path), "rdb", filepath.Base(path))
	if err := j.temporary.add(dir); err != nil {
		return "", err
	}
	o := convert.FromOptions{Namespace: j.namespace, Databases: j.numbers, Skip: j.c.Bool("rdb-skip"), Say: j.say}
	return dir, convert.FromRDB(path, dir, o)
}

func hasMoment(c *cli.Context) bool { return c.IsSet("to") || c.IsSet("before") }

// moment returns the one in --to or --before, or the latest one.
func moment(c *cli.Context) (to pitr.Moment, err error) {
	option := "--to"
	switch {
	case c.IsSet("to") && c.IsSet("before"):
		err = errors.New("it contradicts --before: choose one")
	case c.IsSet("to"):
		to, err = pitr.ParseMoment(c.String("to"), time.Now())
	case c.IsSet("before"):
		to.Time, err = program.Moment(c.String("before"), time.Now())
		to.Time, option = to.Time.Add(-time.Nanosecond), "--before"
	}
	if err != nil {
		err = failure.Misuse(fmt.Errorf("%s: %w", option, err))
	}
	return to, err
}

// selectors returns those of all --only options, in order. Commas separate tables, but a pattern keeps them.
func selectors(c *cli.Context) (all pitr.Only, err error) {
	for _, value := range c.StringSlice("only") {
		words := []string{value}
		if !strings.Contains(value, ":") && strings.Contains(value, ",") {
			words = program.SplitNames(words)
		}
		if value == "" || len(words) == 0 {
			return nil, failure.Misuse(errors.New("--only is empty: name a table or keys, or leave it out"))
		}
		for _, word := range words {
			all = append(all, pitr.Selector(word))
		}
	}
	slices.Sort(all)
	return slices.Compact(all), nil
}
