package api

import (
	"fmt"
	"go/constant"
	"go/format"
	"go/types"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// flattener writes the declarations of several packages as the source of one package.
type flattener struct {
	packages map[string]*types.Package // that the declarations mention, by path
	imports  map[string]string         // of other modules: the flat package's name for each path
	decls    map[string]string         // by flat name
}

// flatten returns the source of a package that declares the roots and all types that they mention.
// The source has no function bodies, and no unexported fields or methods.
func flatten(roots []types.Object) ([]byte, error) {
	f := flattener{packages: map[string]*types.Package{}, imports: map[string]string{}, decls: map[string]string{}}
	for _, root := range roots {
		f.declare(root)
	}
	var source strings.Builder
	source.WriteString("package api\n\n")
	for _, path := range slices.Sorted(maps.Keys(f.imports)) {
		fmt.Fprintf(&source, "import %s %q\n", f.imports[path], path)
	}
	for _, name := range slices.Sorted(maps.Keys(f.decls)) {
		source.WriteString(f.decls[name])
	}
	return format.Source([]byte(source.String()))
}

// flatName is exported only if the object is. Other programs can't name the rest, so it may be renamed.
func flatName(o types.Object) string {
	folder := strings.ReplaceAll(strings.TrimPrefix(o.Pkg().Path(), module), "/", "_")
	if !o.Exported() {
		return "_" + folder + "_" + o.Name()
	}
	return strings.ToUpper(folder[:1]) + folder[1:] + "_" + o.Name()
}

// flatNames matches exported flat names. Its groups are the folder and the name.
var flatNames = regexp.MustCompile(`\b([A-Z][a-z0-9_]*?)_([A-Z]\w*)`)

// origin is the inverse of flatName for exported names.
func origin(flat string) (folder, name string) {
	match := flatNames.FindStringSubmatch(flat)
	return strings.ToLower(strings.ReplaceAll(match[1], "_", "/")), match[2]
}

// declare adds an object's declaration and returns its flat name.
func (f *flattener) declare(o types.Object) string {
	name := flatName(o)
	if _, ok := f.decls[name]; ok {
		return name
	}
	f.decls[name] = "" // ends the recursion of types that mention themselves
	switch o := o.(type) {
	case *types.Const:
		f.decls[name] = fmt.Sprintf("const %s %s\n", name, f.constant(o))
	case *types.Var:
		f.decls[name] = fmt.Sprintf("var %s %s\n", name, f.text(o.Type()))
	case *types.Func:
		f.decls[name] = fmt.Sprintf("func %s%s\n", name, f.signature(o))
	case *types.TypeName:
		if named, ok := o.Type().(*types.Named); ok && !o.IsAlias() {
			f.decls[name] = f.defined(name, named)
			f.declareValues(named)
		} else {
			f.decls[name] = fmt.Sprintf("type %s = %s\n", name, f.text(types.Unalias(o.Type())))
		}
	}
	return name
}

// declareValues adds the names that a program needs to fill a variable of type t. These are its
// constants, and the implementations of an interface that only its own package can implement, such
// as the cases of a protobuf oneof.
func (f *flattener) declareValues(t *types.Named) {
	iface, _ := t.Underlying().(*types.Interface)
	sealed := iface != nil && slices.ContainsFunc(slices.Collect(iface.Methods()), func(m *types.Func) bool {
		return !m.Exported()
	})
	for _, o := range exported(t.Obj().Pkg()) {
		_, isConst := o.(*types.Const)
		_, isType := o.(*types.TypeName)
		implements := isType && sealed && types.Implements(types.NewPointer(o.Type()), iface)
		if implements || isConst && types.Identical(o.Type(), t) {
			f.declare(o)
		}
	}
}

func (f *flattener) constant(c *types.Const) string {
	value := c.Val().ExactString()
	if c.Val().Kind() == constant.Float {
		value = "1.0 * " + value // the exact form is a fraction of integers
	}
	if basic, ok := c.Type().(*types.Basic); ok && basic.Info()&types.IsUntyped != 0 {
		return "= " + value
	}
	return f.text(c.Type()) + " = " + value
}

// defined returns the declarations of a type and its exported methods.
func (f *flattener) defined(name string, t *types.Named) string {
	var params []string
	for p := range t.TypeParams().TypeParams() {
		params = append(params, p.Obj().Name()+" "+f.text(p.Constraint()))
	}
	decl := "type " + name
	if params != nil {
		decl += "[" + strings.Join(params, ", ") + "]"
	}
	if s, ok := t.Underlying().(*types.Struct); ok {
		decl += " " + f.structure(name, s)
	} else {
		decl += " " + f.text(t.Underlying()) + "\n"
	}
	var methods []string
	for m := range t.Methods() {
		if m.Exported() {
			receiver := f.text(m.Signature().Recv().Type())
			methods = append(methods, fmt.Sprintf("func (%s) %s%s\n", receiver, m.Name(), f.signature(m)))
		}
	}
	slices.Sort(methods)
	return decl + strings.Join(methods, "")
}

// structure returns a struct type with the exported fields of s. An embedded field appears twice:
// under its real name, and through an unexported alias that promotes its members.
func (f *flattener) structure(name string, s *types.Struct) string {
	var fields, aliases string
	for field := range s.Fields() {
		if field.Exported() {
			fields += field.Name() + " " + f.text(field.Type()) + "\n"
		}
		if field.Embedded() {
			alias := "_" + name + "_" + field.Name()
			fields += alias + "\n"
			aliases += "type " + alias + " = " + f.text(field.Type()) + "\n"
		}
	}
	if !types.Comparable(s) {
		fields += "_ []byte\n"
	}
	return "struct {\n" + fields + "}\n" + aliases
}

func (f *flattener) signature(fn *types.Func) string {
	text := strings.TrimPrefix(f.text(fn.Type()), "func")
	text = strings.ReplaceAll(text, "#rv", "_rv") // the compiler's name for a result that a loop over an iterator sets
	if fn.Signature().TypeParams() != nil {
		text += " {}" // the type checker demands a body of a generic function
	}
	return text
}

// qualified matches a package's path between the marks that text puts around it, and the name after it.
var qualified = regexp.MustCompile("\x00([^\x00]+)\x00\\.(\\w+)")

// text returns the source of a type, and declares or imports the names in it.
func (f *flattener) text(t types.Type) string {
	marked := types.TypeString(t, func(p *types.Package) string {
		f.packages[p.Path()] = p
		return "\x00" + p.Path() + "\x00"
	})
	return qualified.ReplaceAllStringFunc(marked, func(s string) string {
		match := qualified.FindStringSubmatch(s)
		path, name := match[1], match[2]
		if strings.HasPrefix(path, module) {
			return f.declare(f.packages[path].Scope().Lookup(name))
		}
		return f.imported(f.packages[path]) + "." + name
	})
}

// imported returns the flat package's name for a package of another module.
func (f *flattener) imported(p *types.Package) string {
	if _, ok := f.imports[p.Path()]; !ok {
		name := p.Name()
		for slices.Contains(slices.Collect(maps.Values(f.imports)), name) {
			name += "_"
		}
		f.imports[p.Path()] = name
	}
	return f.imports[p.Path()]
}

func exported(p *types.Package) (objects []types.Object) {
	for _, name := range p.Scope().Names() {
		if o := p.Scope().Lookup(name); o.Exported() {
			objects = append(objects, o)
		}
	}
	return objects
}
