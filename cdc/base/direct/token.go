package direct

import (
	"maps"
	"slices"
)

// tokenFor returns the operator's token for an address, or "".
func (c *Credentials) tokenFor(address string) string {
	if token, ok := c.tokens[narrowest(slices.Collect(maps.Keys(c.tokens)), address)]; ok {
		return token
	}
	return c.token
}
