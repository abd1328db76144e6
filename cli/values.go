package cli

import (
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/waybill-go/waybill/cli/internal/legacy"
	"github.com/waybill-go/waybill/internal/connect/wire"
	"github.com/waybill-go/waybill/internal/text/parse"
)

// ofApplication is the annotation of a command that has the application's own flags.
const ofApplication = "waybill-of-application"

// shareReaders lets all flags with a duration, a number or a boolean read what package parse reads.
func shareReaders(cmd *cobra.Command) {
	if cmd.Annotations[ofApplication] != "" {
		return
	}
	cmd.LocalFlags().VisitAll(func(flag *pflag.Flag) {
		if read := readerOf(flag); read != nil {
			flag.Value = &sharedValue{Value: flag.Value, read: read}
			if flag.DefValue == "0s" {
				flag.DefValue = "0" // the help omits it
			}
		}
	})
	for _, sub := range cmd.Commands() {
		shareReaders(sub)
	}
}

func readerOf(flag *pflag.Flag) parse.Translator {
	switch flag.Value.Type() {
	case "duration":
		return parse.ToGo(parse.Duration)
	case "bool":
		return parse.ToGo(parse.Bool)
	case "int", "int64", "uint64":
		return parse.ToGo(parse.Int64)
	case "float64":
		switch flag.Name {
		case "rate", "arrivals":
			return parse.ToGo(parse.Rate)
		case "confidence", "fault-share", "cv":
			return parse.ToGo(parse.Share)
		}
		return parse.ToGo(parse.Float)
	}
	return nil
}

type sharedValue struct {
	pflag.Value
	read parse.Translator
	text string // as it was given
}

func (v *sharedValue) Set(text string) error {
	v.text = text
	if v.Value.Set(text) == nil { // Go's forms, such as 0x10, keep their meaning
		return nil
	}
	text, err := v.read(text)
	if err == nil && v.Value.Set(text) != nil {
		return usageError("the number is out of range")
	}
	return err
}

// pathList is a list of files with commas between them. The name of an existing file stays whole,
// also if it has a comma or a quote.
type pathList struct {
	pflag.Value
	pflag.SliceValue
}

func newPathList(list pflag.Value) pathList { return pathList{list, list.(pflag.SliceValue)} }

func (l pathList) Set(text string) error {
	if _, err := os.Stat(text); err == nil {
		text = `"` + strings.ReplaceAll(text, `"`, `""`) + `"` // one field of CSV
	}
	return l.Value.Set(text)
}

var octal = regexp.MustCompile(`^0+[1-7][0-7]+$`)

// cleanValues removes spaces and quotes from URLs and lists, and warns of surprising values.
func (a *app) cleanValues(cmd *cobra.Command) {
	cmd.Flags().VisitAll(func(flag *pflag.Flag) {
		switch value := flag.Value.(type) {
		case *sharedValue:
			if strings.Contains(value.Type(), "int") && octal.MatchString(value.text) {
				a.log.Warn("a number that begins with 0 is octal", "setting", "--"+flag.Name, "value", value.String())
			}
		case pflag.SliceValue:
			if flag.Name == "lane" || flag.Name == "receivers" {
				items := value.GetSlice()
				for i := range items {
					items[i] = parse.Trim(items[i])
				}
				if len(items) > 1 {
					items = slices.DeleteFunc(items, func(item string) bool { return item == "" })
				}
				_ = value.Replace(items) // every text is valid
			}
		}
	})
	written := a.store
	if flag := a.root.Flag("store"); !flag.Changed && written != "" {
		written = os.Getenv(variableOf(flag))
	}
	a.store = a.storeURL(written)
	a.backend = legacy.QueueURL(a.log, parse.Unquote(a.backend))
	a.fallback = legacy.QueueURL(a.log, parse.Unquote(a.fallback))
}

// storeURL keeps the line break after the path of an SQLite file that exists under that name.
// Earlier releases created such files, and they can have owed deliveries.
func (a *app) storeURL(written string) string {
	clean := parse.Unquote(written)
	if clean != written && wire.IsSQLiteFile(written) {
		a.log.Warn("the name of the SQLite file ends with a space or a line break", "store", written)
		return written
	}
	return clean
}
