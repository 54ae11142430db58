package home

import (
	"os"
	"os/user"
	"testing"
)

func TestExpand(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("HOME", "/home/ada")
	root, err := user.Lookup("root")
	if err != nil {
		t.Fatal(err)
	}
	if err := os.MkdirAll("~/old", 0o700); err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]string{
		"~/new": "/home/ada/new", "~/old": "~/old", "~root/x": root.HomeDir + "/x", "~draft.txt": "~draft.txt",
		"a/~/b": "a/~/b", "": "",
	} {
		if got, err := Expand(path); got != want || err != nil {
			t.Errorf("%q: got %q, %v; want %q", path, got, err, want)
		}
	}
	t.Setenv("HOME", "")
	if got, err := Expand("~/new"); err == nil {
		t.Errorf("without a home directory: got %q", got)
	}
}
