package backupfmt_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log"

	"github.com/zankv/zankv/backupfmt"
)

// A file holds one table's keys of one type. Its records omit the table's name.
func Example() {
	file := backupfmt.AppendHeader(nil, &backupfmt.Header{Namespace: "default", Table: "users", Type: backupfmt.KV})
	file = backupfmt.AppendString(file, []byte("1"), []byte("Ada"))
	file = backupfmt.AppendString(file, []byte("2"), []byte("Alan"))

	reader, err := backupfmt.NewReader(bytes.NewReader(file), "users.db")
	if err != nil {
		log.Fatal(err)
	}
	for {
		record, err := reader.Next()
		if errors.Is(err, io.EOF) {
			return
		} else if err != nil {
			log.Fatal(err)
		}
		fmt.Printf("%s = %s\n", reader.Header().LogicalKey(nil, record.Key), record.Value)
	}
	// Output:
	// users:1 = Ada
	// users:2 = Alan
}
