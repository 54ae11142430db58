package archive

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
)

// Folders beside the segments have small files of one JSON object each.

// writeJSON makes a file durable. Readers see all of it or nothing.
func (d *folder) writeJSON(ctx context.Context, name string, v any) error {
	content, err := json.Marshal(v)
	if err != nil {
		return err
	}
	content = append(content, '\n')
	if o, ok := d.fs.(objects); ok {
		return o.bucket.Put(ctx, name, bytes.NewReader(content), int64(len(content)))
	}
	var fs osFiles
	if err := fs.MakeFolder(d.path); err != nil {
		return err
	}
	temporary := d.file(name + ".tmp")
	if err := fs.Remove(temporary); err != nil && !notExist(err) {
		return err
	}
	f, err := fs.Create(temporary)
	if err != nil {
		return err
	}
	_, err = f.Write(content)
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	if err := fs.Rename(temporary, d.file(name)); err != nil {
		return err
	}
	return fs.SyncFolder(d.path)
}

func (d *folder) readJSON(name string, into any) error {
	f, err := d.fs.Open(d.file(name))
	if err != nil {
		return err
	}
	defer f.Close()
	if err := json.NewDecoder(f).Decode(into); err != nil {
		return fmt.Errorf("%s: %w", d.file(name), err)
	}
	return nil
}
