package psynctest

import (
	"fmt"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
)

func loadLibrary(t *testing.T, c *redis.Client, name, function string, result int) {
	t.Helper()
	code := fmt.Sprintf("#!lua name=%s\nredis.register_function{function_name='%s', flags={'no-writes'}, "+
		"callback=function() return %d end}", name, function, result)
	if err := c.FunctionLoadReplace(t.Context(), code).Err(); err != nil {
		t.Fatal(err)
	}
}

// changeLibraries deletes the library that the replica got with its file, and moves that one's function
// to a library whose name is before it. It deletes that one too, and the caller compares what is left.
func changeLibraries(t *testing.T, ours, replica *redis.Client) {
	if err := ours.FunctionDelete(t.Context(), "copied").Err(); err != nil {
		t.Fatal(err)
	}
	loadLibrary(t, ours, "added", "moves", 2)
	testkit.Await(t, "the libraries in the replica", func() error {
		got, err := replica.FCallRO(t.Context(), "moves", nil).Int()
		if err == nil && got != 2 {
			err = fmt.Errorf("the function returns %d", got)
		}
		return err
	})
	if err := ours.FunctionDelete(t.Context(), "added").Err(); err != nil {
		t.Fatal(err)
	}
}
