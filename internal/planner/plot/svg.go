package plot

import (
	"encoding/xml"
	"fmt"
	"strconv"
	"strings"
	"unicode"
)

// svg collects the elements of a document. y grows downwards.
type svg struct{ body strings.Builder }

func (s *svg) document(title, subtitle string, w, h float64) string {
	return fmt.Sprintf(`<?xml version="1.0" encoding="UTF-8"?>
<svg xmlns="http://www.w3.org/2000/svg" width="%[1]s" height="%[2]s" viewBox="0 0 %[1]s %[2]s" role="img" `+
		`font-family="Helvetica, Arial, 'DejaVu Sans', sans-serif">
<title>%[3]s</title>
<desc>%[4]s</desc>
<rect width="%[1]s" height="%[2]s" fill="%[5]s"/>
%[6]s</svg>
`, px(w), px(h), escaped(title), escaped(subtitle), paper, s.body.String())
}

// begin begins an area that cuts off what is outside it. Its coordinates are those of the document.
func (s *svg) begin(x, y, w, h float64) {
	fmt.Fprintf(&s.body, "<svg x=%[1]q y=%[2]q width=%[3]q height=%[4]q viewBox=\"%[1]s %[2]s %[3]s %[4]s\">\n",
		px(x), px(y), px(w), px(h))
}

func (s *svg) end() { s.body.WriteString("</svg>\n") }

func (s *svg) line(points []Point, color string, width float64, dashes string) {
	more := ""
	if dashes != "" {
		more = ` stroke-dasharray="` + dashes + `"`
	}
	fmt.Fprintf(&s.body, "<polyline points=%q fill=\"none\" stroke=%q stroke-width=%q stroke-linejoin=\"round\"%s/>\n",
		path(points), color, px(width), more)
}

func (s *svg) polygon(points []Point, color string, opacity float64) {
	fmt.Fprintf(&s.body, "<polygon points=%q fill=%q fill-opacity=%q/>\n", path(points), color, px(opacity))
}

func (s *svg) dot(at Point, color string) {
	fmt.Fprintf(&s.body, "<circle cx=%q cy=%q r=\"4\" fill=%q/>\n", px(at.X), px(at.Y), color)
}

func path(points []Point) string {
	var all []string
	for _, point := range points {
		all = append(all, px(point.X)+","+px(point.Y))
	}
	return strings.Join(all, " ")
}

// paragraph writes a text below y, wraps it between words, and returns its lower end.
func (s *svg) paragraph(x, y, width float64, text string, style style) float64 {
	for words := strings.Fields(text); len(words) > 0; {
		n := 1
		for n < len(words) && textWidth(strings.Join(words[:n+1], " "), style.size) <= width {
			n++
		}
		y += 1.45 * style.size
		s.text(x, y, strings.Join(words[:n], " "), style)
		words = words[n:]
	}
	return y
}

func (s *svg) text(x, y float64, text string, style style) {
	more := ""
	if style.bold {
		more = ` font-weight="bold"`
	}
	if style.anchor != "" {
		more += ` text-anchor="` + style.anchor + `"`
	}
	fmt.Fprintf(&s.body, "<text x=%q y=%q font-size=%q fill=%q%s>%s</text>\n",
		px(x), px(y), px(style.size), style.color, more, escaped(text))
}

// px formats a length with at most two decimals.
func px(value float64) string {
	text := strconv.FormatFloat(value, 'f', 2, 64)
	return strings.TrimSuffix(strings.TrimRight(text, "0"), ".")
}

// Number formats a number with commas, as in 28,000, and with at most two decimals.
func Number(value float64) string {
	text := px(value)
	first := strings.IndexFunc(text, unicode.IsDigit)
	for i := strings.IndexByte(text+".", '.') - 3; i > first; i -= 3 {
		text = text[:i] + "," + text[i:]
	}
	return text
}

func escaped(text string) string {
	var out strings.Builder
	// A strings.Builder never fails.
	_ = xml.EscapeText(&out, []byte(text))
	return out.String()
}
