package app

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cdc/base/canvass"
	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/cluster/placedriver"
)

const (
	// answerWithin bounds one request, electionWithin the wait for a driver that leads.
	answerWithin   = 30 * time.Second
	electionWithin = 30 * time.Second
	probeWithin    = 5 * time.Second
	maxAnswer      = 256 << 20
	driversEnv     = "ZANKV_DRIVERS"
)

// drivers are the placement drivers that a command knows.
type drivers struct {
	list     canvass.List
	http     *http.Client
	password string // of a namespace, for the commands that show its data
}

func newDrivers(addresses []string) *drivers {
	pin := new(direct.Pin)
	d := &drivers{http: pin.HTTP(1, nil)}
	d.list = canvass.List{Given: addresses, Pin: pin, Probe: d.probe}
	return d
}

// probe is canvass.List.Probe. A refusal is an answer too.
func (d *drivers) probe(ctx context.Context, address string) (cluster string, err error) {
	api := nodeapi.Client{HTTP: d.http, Timeout: probeWithin}
	_, err = api.Do(ctx, nodeapi.Request{Address: address, Target: "/ping"})
	return "", err
}

// driversOf returns the drivers in --driver, or those that the nodes in --nodes know.
func driversOf(c *cli.Context) (*drivers, error) {
	if c.IsSet("nodes") && c.Command.Name != "tls" { // its --nodes selects ports
		if c.IsSet("driver") && c.String("driver") != os.Getenv(driversEnv) {
			return nil, failure.Misuse(errors.New("give either --nodes or --driver"))
		}
		addresses, err := client.Drivers(c.Context, c.String("nodes"))
		return newDrivers(addresses), err
	}
	var addresses []string
	for address := range strings.SplitSeq(c.String("driver"), ",") {
		address, _ = direct.HostPort(strings.TrimSuffix(strings.TrimSpace(address), "/"))
		if _, _, err := net.SplitHostPort(address); err != nil {
			return nil, failure.Misuse(fmt.Errorf("--driver: want HOST:PORT[,…]: %w", err))
		}
		addresses = append(addresses, address)
	}
	return newDrivers(addresses), nil
}

// refused is a placement driver's answer with another status than 200.
type refused struct {
	status  int
	body    []byte
	Message string `json:"message"`
	Leader  string `json:"leader"`
}

func (r *refused) Error() string { return r.Message }

func (d *drivers) send(ctx context.Context, method, address, path string, params url.Values, answer any) error {
	ctx, cancel := context.WithTimeout(ctx, answerWithin)
	defer cancel()
	target, body := "http://"+address+path, io.Reader(http.NoBody)
	if method == http.MethodPost {
		body = strings.NewReader(params.Encode()) // keeps passwords out of logs of addresses
	} else if len(params) > 0 {
		target += "?" + params.Encode()
	}
	req, err := http.NewRequestWithContext(ctx, method, target, body)
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	if d.password != "" {
		req.SetBasicAuth(os.Getenv(direct.UserEnv), d.password)
	}
	resp, err := d.http.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	limited := io.LimitReader(resp.Body, maxAnswer)
	if resp.StatusCode != http.StatusOK {
		why := &refused{status: resp.StatusCode}
		if why.body, err = io.ReadAll(limited); err != nil || json.Unmarshal(why.body, why) != nil || why.Message == "" {
			why.Message = fmt.Sprintf("%s answers %s with %s: is it a placement driver?", address, path, resp.Status)
		}
		return why
	}
	return json.NewDecoder(limited).Decode(answer)
}

// ask gets a document from a healthy driver, or else from any.
func (d *drivers) ask(ctx context.Context, path string, answer any) error {
	all, err := canvass.Ask(ctx, &d.list, func(ctx context.Context, address string) (body json.RawMessage, err error) {
		err = d.send(ctx, http.MethodGet, address, path, nil, &body)
		return body, err
	})
	if err == nil {
		err = json.Unmarshal(all[0].Value, answer)
	}
	return explain(ctx, err)
}

// askLeader gets a document from the driver that leads, or else from any other.
func (d *drivers) askLeader(ctx context.Context, path string, answer any) error {
	var list struct {
		Leader struct {
			ID string `json:"ID"`
		} `json:"pdleader"`
	}
	if d.ask(ctx, "/listpd", &list) == nil && list.Leader.ID != "" {
		asking, speaker := direct.WithSpeaker(ctx)
		var body json.RawMessage
		err := d.send(asking, http.MethodGet, list.Leader.ID, path, nil, &body)
		if err == nil && speaker.Doubt != direct.WithoutEtcd { // otherwise another is about to lead
			return json.Unmarshal(body, answer)
		}
	}
	return d.ask(ctx, path, answer)
}

// change sends a change to the driver that leads. It waits for an election if none does.
func (d *drivers) change(ctx context.Context, method, path string, params url.Values, answer any) error {
	waiting, cancel := context.WithTimeout(ctx, electionWithin)
	defer cancel()
	for {
		order, err := d.list.Order(ctx)
		errs, elects := []error{err}, false
		for _, address := range order {
			err := d.throughLeader(ctx, method, address, path, params, answer)
			why, answered := errors.AsType[*refused](err)
			if err == nil || answered && why.Message != placedriver.NotLeader {
				return explain(ctx, err)
			}
			elects = elects || answered
			errs = append(errs, err)
		}
		if !elects {
			return explain(ctx, errors.Join(errs...))
		}
		if wait.For(waiting, time.Second) != nil {
			return cmp.Or(ctx.Err(), error(failure.New(failure.Unavailable, "check that etcd runs", "no placement driver leads")))
		}
	}
}

// throughLeader sends a request to a driver, and then to the leader that it names, if it does. If
// the leader doesn't answer, it returns the driver's refusal, because another leader will be
// elected.
func (d *drivers) throughLeader(ctx context.Context, method, address, path string, params url.Values, answer any) error {
	err := d.send(ctx, method, address, path, params, answer)
	why, ok := errors.AsType[*refused](err)
	if !ok || why.Leader == "" {
		return err
	}
	second := d.send(ctx, method, why.Leader, path, params, answer)
	if _, answered := errors.AsType[*refused](second); second == nil || answered {
		return second
	}
	return err
}

// explain gives an error the code that fits its status.
func explain(ctx context.Context, err error) error {
	if err == nil || ctx.Err() != nil {
		return cmp.Or(ctx.Err(), err)
	}
	why, answered := errors.AsType[*refused](err)
	if !answered {
		return failure.New(failure.Unavailable, "name a data node with --nodes, or a placement driver with --driver",
			"no placement driver answers: %w", err)
	}
	codes := map[int]failure.Code{
		http.StatusNotFound: failure.NotFound, http.StatusConflict: failure.Conflict, http.StatusBadRequest: failure.Invalid, http.StatusServiceUnavailable: failure.Unavailable,
	}
	return failure.New(cmp.Or(codes[why.status], failure.Error), "", "%w", why)
}
