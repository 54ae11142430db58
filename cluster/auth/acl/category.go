package acl

import (
	"strings"
	"sync"

	"github.com/zankv/zankv/cluster/command"
)

// categories returns the commands and subcommands of each category.
var categories = sync.OnceValue(func() map[string][]*command.Spec {
	members := map[string][]*command.Spec{}
	for _, category := range command.Categories() {
		members[category] = nil
		for _, family := range command.All() {
			for _, spec := range append([]*command.Spec{family}, family.Subcommands...) {
				if spec.InCategory(category) {
					members[category] = append(members[category], spec)
				}
			}
		}
	}
	return members
})

// Category returns the commands and subcommands of a category, whose name may have any case. ok is false if
// there is no such category. The slice is shared: don't change it.
func Category(name string) (specs []*command.Spec, ok bool) {
	specs, ok = categories()[strings.ToLower(name)]
	return specs, ok
}
