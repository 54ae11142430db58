// Package s3 has aliases for programs that import this path, because archive.Config mentions Location.
//
// Deprecated: Import github.com/zankv/zankv/cdc/base/s3.
package s3

import (
	"net/url"

	"github.com/zankv/zankv/cdc/base/s3"
)

// Location is [s3.Location].
type Location = s3.Location

// Parse calls [s3.Parse].
func Parse(uri string) (l Location, rest url.Values, err error) { return s3.Parse(uri) }
