package cli

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/internal/text/escape"
)

// table aligns text to the left and numbers to the right.
type table struct {
	left     int  // how many columns are text
	lastLeft bool // the last column is text too
	rows     [][]string
}

func newTable(left int, heading ...string) *table {
	t := &table{left: left}
	if len(heading) > 0 {
		t.rows = [][]string{heading}
	}
	return t
}

func (t *table) add(cells ...any) {
	row := make([]string, len(cells))
	for i, cell := range cells {
		row[i] = printable(fmt.Sprint(cell))
	}
	t.rows = append(t.rows, row)
}

// omitUnused removes a group of columns if all their cells are blank.
func (t *table) omitUnused(blank string, headings ...string) {
	first := slices.Index(t.rows[0], headings[0])
	for _, row := range t.rows[1:] {
		if slices.ContainsFunc(row[first:first+len(headings)], func(cell string) bool { return cell != blank }) {
			return
		}
	}
	for i, row := range t.rows {
		t.rows[i] = slices.Delete(row, first, first+len(headings))
	}
}

func (t *table) print(out io.Writer) {
	widths := make([]int, len(t.rows[0]))
	for _, row := range t.rows {
		for i, cell := range row {
			widths[i] = max(widths[i], utf8.RuneCountInString(cell))
		}
	}
	for _, row := range t.rows {
		var line strings.Builder
		for i, cell := range row {
			pad := strings.Repeat(" ", widths[i]-utf8.RuneCountInString(cell))
			if i < t.left || (t.lastLeft && i == len(row)-1) {
				line.WriteString(cell + pad + "  ")
			} else {
				line.WriteString(pad + cell + "  ")
			}
		}
		fmt.Fprintln(out, strings.TrimRight(line.String(), " "))
	}
}

// printable is for every name and error that a command prints.
func printable(text string) string { return escape.Terminal(text) }

// withJSON adds the flag --json, which printAs reads.
func withJSON(cmd *cobra.Command) *cobra.Command {
	cmd.Flags().Bool("json", false, "print JSON")
	return cmd
}

func wantsJSON(cmd *cobra.Command) bool {
	asJSON, _ := cmd.Flags().GetBool("json") // fails only for a command without the flag
	return asJSON
}

// printAs prints a result as JSON or as text.
func printAs(cmd *cobra.Command, value any, text func(out io.Writer)) error {
	if wantsJSON(cmd) {
		return printJSON(cmd, value)
	}
	text(cmd.OutOrStdout())
	return nil
}

func printJSON(cmd *cobra.Command, value any) error {
	text, err := jsonText(value)
	if err != nil {
		return err
	}
	_, err = fmt.Fprint(cmd.OutOrStdout(), text)
	return err
}

func jsonText(value any) (string, error) {
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetIndent("", "  ")
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(value); err != nil {
		return "", err
	}
	return string(escape.JSON(text.Bytes())), nil
}

// plural is words.Count without commas, because scripts read the numbers of these lines.
func plural[N int | int64](n N, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return fmt.Sprintf("%d %s", n, many)
}

// receiverCell is stored.ShownName for a table. It has "queue:bulk" as one word, because scripts count the fields.
func receiverCell(key string) string {
	if queue := stored.AsynqQueue(key); queue != "" {
		return "queue:" + queue
	}
	return key
}

// receiverHeading returns the heading above the receiverCell of each row, which is QUEUE if they are all Asynq's.
func receiverHeading[T any](rows []T, receiver func(T) string) string {
	var keys []string
	for _, row := range rows {
		keys = append(keys, receiver(row))
	}
	return phrase.For(keys...).Say("RECEIVER")
}

func (a *app) printFix(out io.Writer, fix string) {
	if fix != "" {
		fmt.Fprintf(out, "next: %s\n", printable(a.named(fix)))
	}
}

// since formats the time from a moment until now, or "-" if there is none.
func since(at, now time.Time) string {
	if at.IsZero() {
		return "-"
	}
	return phrase.Span(now.Sub(at))
}
