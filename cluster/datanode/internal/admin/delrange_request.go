package admin

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/cluster/resp"
)

// rangeRequest is a request to /kv/delrange.
type rangeRequest struct {
	keys     resp.Range
	database int
	progress bool
}

const allDatabases = -1

// parseRangeRequest refuses every name that it doesn't know. Otherwise a misspelt dryrun or
// end_to would cost data.
func parseRangeRequest(req *http.Request, limits *command.Limits) (want rangeRequest, err error) {
	if want, err = parseRangeQuery(req.URL.RawQuery); err != nil {
		return want, err
	}
	var body nodeapi.RangeRequest
	d := json.NewDecoder(io.LimitReader(req.Body, 4*int64(limits.Key)+4096))
	d.DisallowUnknownFields()
	if err := d.Decode(&body); err != nil {
		return want, fmt.Errorf(`the body: %w; want JSON like {"start_from":"BASE64","end_to":"BASE64"}`, err)
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return want, errors.New("the body: want one JSON object")
	}
	want.keys, err = rangeOf(&body, req.PathValue("table"), limits)
	return want, err
}

func parseRangeQuery(text string) (want rangeRequest, err error) {
	query, err := url.ParseQuery(text)
	if err != nil {
		return want, err
	}
	want.database = allDatabases
	for name, values := range query {
		value, ok := strings.Join(values, ","), false
		switch name {
		case "database":
			want.database, err = strconv.Atoi(value)
			ok = err == nil && want.database >= 0 && want.database < database.Count
		case "progress":
			want.progress, ok = value == "true", value == "true" || value == "false"
		}
		if !ok {
			return want, fmt.Errorf("parameter %.40q: want database=0 to %d or progress=true",
				name+"="+value, database.Count-1)
		}
	}
	return want, nil
}

// rangeOf returns the range that the body names within a table.
func rangeOf(b *nodeapi.RangeRequest, table string, limits *command.Limits) (resp.Range, error) {
	r := resp.Range{Start: append([]byte(table+":"), b.StartFrom...), End: []byte(table + ";"), DryRun: b.DryRun}
	if len(b.EndTo) > 0 {
		r.End = append([]byte(table+":"), b.EndTo...)
	}
	switch {
	case b.NoReplay:
		return r, errors.New("noreplay_to_remote_cluster is refused: the clusters would differ without a record of it")
	case strings.Contains(table, ":"):
		return r, fmt.Errorf("table %.80q: a table's name ends before the first colon", table)
	case len(b.StartFrom)+len(b.EndTo) == 0 && !b.DeleteAll:
		return r, errors.New(`want start_from or end_to, or "delete_all":true for the whole table`)
	case max(len(r.Start), len(r.End)) > limits.Key:
		return r, fmt.Errorf("a bound is longer than the longest key, %d bytes", limits.Key)
	case bytes.Compare(r.Start, r.End) >= 0:
		return r, fmt.Errorf("start_from %.80q isn't before end_to %.80q", b.StartFrom, b.EndTo)
	}
	return r, nil
}
