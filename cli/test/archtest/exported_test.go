package archtest

import (
	"flag"
	"go/ast"
	"go/printer"
	"go/token"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "add new exported names to testdata/exported.txt")

// TestExported compares the exported names of the packages for other programs, with their types, to
// testdata/exported.txt. A released name must stay: keep it as an alias if its content moves.
// `go test ./cli/test/archtest -update` adds new names to the file. From then on they are
// promised, too.
func TestExported(t *testing.T) {
	const file = "testdata/exported.txt"
	content, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	promised := strings.Split(strings.TrimSpace(string(content)), "\n")
	var found []string
	for _, s := range tree(t) {
		if !s.test && slices.Contains(public, s.folder) {
			for _, decl := range s.file.Decls {
				for _, name := range exported(decl) {
					found = append(found, s.folder+" "+name)
				}
			}
		}
	}
	found = append(found, moved(found)...)
	var added []string
	for _, name := range found {
		if !slices.Contains(promised, name) {
			added = append(added, name)
		}
	}
	for _, name := range promised {
		if !slices.Contains(found, name) {
			t.Errorf("other programs may use this, and it is gone: %s", name)
		}
	}
	switch {
	case len(added) == 0:
	case *update:
		all := append(promised, added...)
		slices.Sort(all)
		if err := os.WriteFile(file, []byte(strings.TrimSpace(strings.Join(all, "\n"))+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	default:
		t.Errorf("new names for other programs. Run this test with -update if they are to stay:\n%s", strings.Join(added, "\n"))
	}
}

// moved lists the fields of types that are aliases of another of these packages' types, as if the
// types were still declared where the aliases are.
func moved(found []string) (fields []string) {
	for _, name := range found {
		alias, target, ok := strings.Cut(name, " = ")
		pkg, typ, qualified := strings.Cut(target, ".")
		i := slices.IndexFunc(public, func(folder string) bool { return path.Base(folder) == pkg })
		if !ok || !qualified || i < 0 {
			continue
		}
		for _, of := range found {
			if member, ok := strings.CutPrefix(of, public[i]+" type "+typ+" "); ok {
				fields = append(fields, alias+" "+own.ReplaceAllString(member, "${1} "+pkg+".$2"))
			}
		}
	}
	return fields
}

// own finds the type of a field if it is of the same package.
var own = regexp.MustCompile(`^(has \w+) ([A-Z]\w*)$`)

// exported lists the exported names of a declaration, each with its type.
func exported(decl ast.Decl) []string {
	switch d := decl.(type) {
	case *ast.FuncDecl:
		receiver := ""
		if d.Recv != nil {
			receiver, _, _ = strings.Cut(strings.TrimLeft(text(d.Recv.List[0].Type), "*"), "[")
			receiver += "."
		}
		if !d.Name.IsExported() || receiver != "" && !ast.IsExported(receiver) {
			return nil
		}
		return []string{"func " + receiver + d.Name.Name + signature(d.Type)}
	case *ast.GenDecl:
		var names []string
		for _, spec := range d.Specs {
			switch s := spec.(type) {
			case *ast.ValueSpec:
				for _, name := range s.Names {
					if name.IsExported() {
						names = append(names, d.Tok.String()+" "+name.Name)
					}
				}
			case *ast.TypeSpec:
				if s.Name.IsExported() {
					names = append(names, typed(s)...)
				}
			}
		}
		return names
	}
	return nil
}

// typed lists a type and its exported fields or methods.
func typed(s *ast.TypeSpec) []string {
	switch t := s.Type.(type) {
	case *ast.StructType:
		return append([]string{"type " + s.Name.Name + " struct"}, members(s.Name.Name, t.Fields)...)
	case *ast.InterfaceType:
		return append([]string{"type " + s.Name.Name + " interface"}, members(s.Name.Name, t.Methods)...)
	}
	if s.Assign.IsValid() {
		return []string{"type " + s.Name.Name + " = " + text(s.Type)}
	}
	return []string{"type " + s.Name.Name + " " + text(s.Type)}
}

func members(owner string, list *ast.FieldList) []string {
	var names []string
	for _, field := range list.List {
		if len(field.Names) == 0 {
			names = append(names, "type "+owner+" has "+text(field.Type))
		}
		for _, name := range field.Names {
			if !name.IsExported() {
				continue
			}
			if method, ok := field.Type.(*ast.FuncType); ok {
				names = append(names, "type "+owner+" has "+name.Name+signature(method))
			} else {
				names = append(names, "type "+owner+" has "+name.Name+" "+text(field.Type))
			}
		}
	}
	return names
}

// signature writes a function's parameters and results without their names, which callers don't use.
func signature(f *ast.FuncType) string {
	s := "(" + strings.Join(types(f.Params), ", ") + ")"
	if results := types(f.Results); len(results) > 0 {
		s += " (" + strings.Join(results, ", ") + ")"
	}
	return s
}

func types(list *ast.FieldList) []string {
	if list == nil {
		return nil
	}
	var all []string
	for _, field := range list.List {
		for range max(1, len(field.Names)) {
			all = append(all, text(field.Type))
		}
	}
	return all
}

// text is a node's source on one line.
func text(node ast.Node) string {
	var b strings.Builder
	if err := printer.Fprint(&b, token.NewFileSet(), node); err != nil {
		panic(err) // a strings.Builder takes everything, and the parser made the node
	}
	return strings.Join(strings.Fields(b.String()), " ")
}
