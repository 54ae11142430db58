package app

import (
	"bufio"
	"errors"
	"fmt"
	"io"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cli/internal/backup/backupdir"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/term"
)

func printCommand() *cli.Command {
	return &cli.Command{
		Name:        "print",
		Usage:       "print the keys in a backup file",
		UsageText:   "backup print FILE",
		Description: `Prints a line for each string, field, member and item. Special characters are quoted.`,
		Action:      printFile,
	}
}

func printFile(c *cli.Context) error {
	if c.NArg() != 1 {
		return failure.Misuse(errors.New("print: name one file"))
	}
	in, err := backupdir.OpenFile(c.Args().First())
	if err != nil {
		return err
	}
	defer in.Close()
	if in.Remark() != "" {
		fmt.Fprintln(c.App.ErrWriter, in.Remark())
	}
	out := bufio.NewWriter(c.App.Writer)
	if err := printRecords(out, in.Reader); err != nil {
		return err
	}
	if err := out.Flush(); term.Closed(err) {
		return nil
	} else if err != nil {
		return err
	}
	// This comes last, so that an operator can see what is left in a damaged file.
	return backupdir.CompareFile(c.Args().First())
}

func printRecords(out *bufio.Writer, r *backupfmt.Reader) error {
	var text []byte
	for {
		rec, err := r.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return errors.Join(out.Flush(), err)
		}
		text = backupfmt.AppendText(text[:0], r.Header(), rec)
		if _, err := out.Write(text); err != nil {
			if term.Closed(err) {
				return nil
			}
			return err
		}
	}
}
