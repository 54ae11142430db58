package viakafka

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/zankv/zankv/cdc/event/library"
	"github.com/zankv/zankv/cluster/peer/profile"
)

// The catalog has a namespace's profile and its scripts as libraries under profileKey. A script's name is
// its SHA-1, and the profile's is profileName.
const profileName = "profile"

func profileKey(namespace string) string { return "profile:" + namespace }

// ErrNoProfile says that the producer has written no profile of a namespace.
var ErrNoProfile = errors.New("the topic has no profile of the namespace")

// ErrNoSettings says that the producer doesn't carry users and settings.
var ErrNoSettings = errors.New("the topic has no users and settings: give --settings to the producer too")

// PublishProfile writes a namespace's profile to the catalog if it has changed. With settings it includes the
// hashes of passwords, and the scripts.
func (p *Producer) PublishProfile(ctx context.Context, namespace string, from profile.Source, settings bool) error {
	own, err := from.Profile(ctx)
	if err != nil {
		return err
	}
	var have map[string]library.Library
	read := func(c *catalog) []byte { have = c.libraries[profileKey(namespace)]; return nil }
	if err := p.publish(ctx, read); err != nil {
		return err
	}
	own.Carried = settings
	was, err := profile.Decode(have[profileName].Code)
	if err == nil && !own.Same(was.WithoutSecrets()) || err != nil && (settings || !own.Plain()) {
		if settings {
			exported, err := from.Export(ctx)
			if err != nil {
				return err
			}
			own.Settings, own.Forgotten = exported.Settings, exported.Forgotten
		}
		at := max(time.Now().UnixNano(), have[profileName].Time+1)
		item := appendJSON(nil, tagLibrary,
			published{ProfileOf: namespace, Name: profileName, Time: at, Code: own.Encode()})
		if err := p.publish(ctx, func(*catalog) []byte { return item }); err != nil {
			return err
		}
	}
	if !settings {
		return nil
	}
	names := slices.Sorted(maps.Keys(have))
	return profile.CopyScripts(ctx, from, names, func(_ context.Context, codes [][]byte) error {
		var items []byte
		for _, code := range codes {
			items = appendJSON(items, tagLibrary,
				published{ProfileOf: namespace, Name: profile.ScriptName(code), Time: 1, Code: code})
		}
		return p.publish(ctx, func(*catalog) []byte { return items })
	})
}

// Published is a namespace's profile as the catalog has it. It is a profile.Source.
type Published struct {
	libraries map[string]library.Library
	profile   *profile.Profile
}

// Published returns the present profile of a namespace, or ErrNoProfile.
func (c *Consumer) Published(namespace string) (*Published, error) {
	p := &Published{libraries: c.catalog.Load().libraries[profileKey(namespace)]}
	l, ok := p.libraries[profileName]
	if !ok {
		return nil, ErrNoProfile
	}
	var err error
	p.profile, err = profile.Decode(l.Code)
	return p, err
}

// HasSettings reports whether the producer carries users and settings.
func (p *Published) HasSettings() bool { return p.profile.Carried }

// Profile implements profile.Source.
func (p *Published) Profile(context.Context) (*profile.Profile, error) {
	return p.profile.WithoutSecrets(), nil
}

// Export implements profile.Source.
func (p *Published) Export(context.Context) (*profile.Profile, error) { return p.profile, nil }

// Scripts implements profile.Source.
func (p *Published) Scripts(context.Context) ([]string, error) {
	names := slices.Sorted(maps.Keys(p.libraries))
	return slices.DeleteFunc(names, func(name string) bool { return name == profileName }), nil
}

// Codes implements profile.Source.
func (p *Published) Codes(_ context.Context, names []string) (codes [][]byte, _ error) {
	size := 0
	for _, name := range names {
		code := p.libraries[name].Code
		if size += len(code); size > profile.CodesBytes && len(codes) > 0 {
			break
		}
		codes = append(codes, code)
	}
	return codes, nil
}
