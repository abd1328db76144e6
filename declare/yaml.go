package declare

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"

	"go.yaml.in/yaml/v4"
)

// parse returns the root of the file's only document, or nil for an empty file.
func (f *file) parse(data []byte) *yaml.Node {
	loader, err := yaml.NewLoader(bytes.NewReader(data))
	if err != nil {
		f.failParse(err)
		return nil
	}
	var root *yaml.Node
	for {
		var document yaml.Node
		switch err := loader.Load(&document); {
		case errors.Is(err, io.EOF):
			return root
		case err != nil:
			f.failParse(err)
			return nil
		case len(document.Content) == 0 || isNull(resolve(document.Content[0])): // templates leave empty documents
		case root != nil:
			f.fail(document.Line, "a second document begins here: use one document")
			return nil
		default:
			root = resolve(document.Content[0])
		}
	}
}

func (f *file) failParse(err error) {
	line, text := 1, err.Error()
	if wrong, ok := errors.AsType[*yaml.LoadError](err); ok {
		line, text = max(wrong.Mark.Line, 1), strings.TrimSpace(wrong.Message+" "+wrong.ContextMsg)
	}
	f.fail(line, "this is not YAML: %s: indent with plain spaces, and quote values that begin with * or @, "+
		"or have ${NAME} between braces", text)
}

// resolve returns the node that an alias refers to.
func resolve(node *yaml.Node) *yaml.Node {
	for node.Kind == yaml.AliasNode && node.Alias != nil {
		node = node.Alias
	}
	return node
}

// valuesOf returns a text that only changes with the names and values in a node, which may be nil. It leaves references
// to variables as they are, so it is the same on every host.
func valuesOf(node *yaml.Node) string {
	if node == nil {
		return ""
	}
	node = resolve(node)
	var text strings.Builder
	for _, inner := range node.Content {
		text.WriteString(valuesOf(inner))
	}
	return fmt.Sprintf("%q(%s)", node.Value, text.String())
}

func isNull(node *yaml.Node) bool { return node.Kind == yaml.ScalarNode && node.ShortTag() == "!!null" }

// maxMarks limits the memory of the YAML parser, which needs about 400 bytes for each mark that begins a field or an item.
const maxMarks = 200_000

var mark = regexp.MustCompile(`[,\[{]|[-:?](\s|$)`)

// These limit a file in which each alias is replaced by its value.
const (
	maxValues   = 1_000_000
	maxExpanded = 64 << 20
)

// parseWithinLimits is parse for a file that may be too large. Then it returns nil.
func (f *file) parseWithinLimits(data []byte) *yaml.Node {
	if len(mark.FindAllIndex(data, maxMarks+1)) > maxMarks {
		f.fail(1, "the file has more than %d fields and items: split it, and repeat --receivers", maxMarks)
		return nil
	}
	root := f.parse(data)
	size := &expansion{file: f, open: map[*yaml.Node]bool{}}
	if root == nil || !size.add(root, 0) {
		return nil
	}
	return root
}

// expansion is the size of a file with the values of its aliases. The file's own size does not bound it:
// 60 short lines, each with two aliases of the line before, expand to 2^60 values.
type expansion struct {
	*file
	values, bytes int
	open          map[*yaml.Node]bool // anchors around the current node
}

// add reports whether the file is still within its limits. alias is the line of the outermost alias, or 0.
func (e *expansion) add(node *yaml.Node, alias int) bool {
	if node.Kind == yaml.AliasNode && alias == 0 {
		alias = node.Line
	}
	node = resolve(node)
	e.values++
	e.bytes += len(node.Value)
	switch {
	case e.open[node]:
		e.fail(alias, "the anchor contains itself: refer to another one")
		return false
	case e.values > maxValues || e.bytes > maxExpanded:
		e.fail(max(alias, node.Line), "aliases expand the file to more than %d values or %d MiB: "+
			"use fewer, or split the file", maxValues, maxExpanded>>20)
		return false
	case node.Anchor != "":
		e.open[node] = true
		defer delete(e.open, node)
	}
	for _, child := range node.Content {
		if !e.add(child, alias) {
			return false
		}
	}
	return true
}
