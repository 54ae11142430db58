package rocks

// #include <stdlib.h>
// #include "shim.h"
import "C"

import (
	"errors"
	"fmt"
	"strings"
	"unsafe"

	"github.com/zankv/zankv/cluster/engine"
)

// errMissed ends a get from the caches. It never leaves the package.
var errMissed = errors.New("engine/rocks: missed")

// fromC converts a C error text to an error and frees the text. NULL becomes nil.
func fromC(text *C.char) error {
	if text == nil {
		return nil
	}
	defer C.zankv_free(unsafe.Pointer(text))
	return errors.New(C.GoString(text))
}

// classes maps RocksDB's error texts to the errors that callers distinguish. RocksDB's C interface
// returns errors only as text.
var classes = []struct {
	words string
	class error
}{
	{"No space left on device", engine.ErrNoSpace},
	{"Disk quota exceeded", engine.ErrNoSpace},
	{"lock hold by current process", engine.ErrInUse},
	{"/LOCK: Resource temporarily unavailable", engine.ErrInUse},
}

// damaged reports whether an error's text means that a file is garbled, missing, or can't be read from
// the disk. A failed write or sync isn't damage: the files before it are intact.
func damaged(text string) bool {
	has := func(words string) bool { return strings.Contains(text, words) }
	missing := has("No such file or directory") && (has(".sst") || has("/MANIFEST-"))
	unreadable := has("Input/output error") && (has("While pread") || has("While reading file"))
	return strings.HasPrefix(text, "Corruption: ") || missing || unreadable
}

// failure adds the operation, the directory and the error's class to err; nil stays nil.
func failure(operation, dir string, err error) error {
	if err == nil {
		return nil
	}
	text := err.Error()
	if damaged(text) {
		return fmt.Errorf("engine/rocks: %s %s: %w: %w", operation, dir, engine.ErrCorrupt, err)
	}
	for _, c := range classes {
		if strings.Contains(text, c.words) {
			return fmt.Errorf("engine/rocks: %s %s: %w: %w", operation, dir, c.class, err)
		}
	}
	return fmt.Errorf("engine/rocks: %s %s: %w", operation, dir, err)
}
