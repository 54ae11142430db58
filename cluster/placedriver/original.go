package placedriver

import "net/http"

// replaced has the routes of the original ZanKV that do nothing here, each with what replaces it.
var replaced = map[string]string{
	"POST /cluster/pd/tombstone": "stop that placement driver: GET /listpd lists only those that run",
}

func replacedRoutes(mux *http.ServeMux) {
	for pattern, instead := range replaced {
		mux.HandleFunc(pattern, answered(func(*http.Request) (any, error) {
			return nil, refuse(http.StatusNotImplemented, "%s", instead)
		}))
	}
}
