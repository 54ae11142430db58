package imports

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/zankv/zankv/cli/internal/cdc/imports/source"
	"github.com/zankv/zankv/cluster/auth/acl"
)

// user is an ACL user of the source.
type user struct {
	name  string
	rules []string
	// problem says why it can't be taken over, or is "".
	problem string
}

func askUsers(ctx context.Context, config *source.Config, address string) (all []user, err error) {
	c := config.Client(address, 0)
	defer c.Close()
	lines, err := c.ACLList(ctx).Result()
	if err != nil {
		return nil, fmt.Errorf("ACL LIST at %s: %w", address, err)
	}
	for _, line := range lines {
		words := strings.Fields(line)
		if len(words) < 2 {
			return nil, fmt.Errorf("ACL LIST at %s has a line without a name", address)
		}
		// Valkey's alldbs says what holds for all users here.
		rules := slices.DeleteFunc(words[2:], func(rule string) bool { return rule == "alldbs" })
		u := user{name: words[1], rules: append([]string{"reset"}, rules...)}
		if _, err := acl.New(u.name).Change(u.rules); err != nil {
			u.problem = err.Error()
		}
		if u.name == "default" {
			u.problem = "the namespace has its own, with the password of zankv namespace set"
		}
		all = append(all, u)
	}
	return all, nil
}

// takeUsers gives the namespace the users of a server, if the options ask for that.
func (o *Options) takeUsers(ctx context.Context, address string) error {
	if !o.Users {
		return nil
	}
	users, err := askUsers(ctx, &o.Source, address)
	if err != nil {
		return err
	}
	c, err := o.Cluster.Redis(ctx, o.Namespace, o.Password)
	if err != nil {
		return err
	}
	defer c.Close()
	others, err := c.ACLUsers(ctx).Result()
	if err != nil {
		return fmt.Errorf("ACL USERS in namespace %s: %w", o.Namespace, err)
	}
	for _, u := range users {
		others = slices.DeleteFunc(others, func(name string) bool { return name == u.name })
		if u.problem != "" {
			o.Say(fmt.Sprintf("user %q isn't taken over: %s", u.name, u.problem))
			continue
		}
		if err := c.ACLSetUser(ctx, u.name, u.rules...).Err(); err != nil {
			return fmt.Errorf("user %q: %w", u.name, err)
		}
		o.Say(fmt.Sprintf("user %q is taken over", u.name))
	}
	if len(others) > 0 {
		o.Say(fmt.Sprintf("the namespace keeps users that the source lacks: %q", others))
	}
	return nil
}
