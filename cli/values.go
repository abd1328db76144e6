package cli

import (
	"fmt"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/waybill-go/waybill/internal/parse"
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
			flag.Value = sharedValue{flag.Value, read}
			if flag.DefValue == "0s" {
				flag.DefValue = "0" // the help omits it
			}
		}
	})
	for _, sub := range cmd.Commands() {
		shareReaders(sub)
	}
}

// reader translates a value to the form that pflag reads.
type reader func(text string) (string, error)

func readerOf(flag *pflag.Flag) reader {
	switch flag.Value.Type() {
	case "duration":
		return asText(parse.Duration)
	case "bool":
		return asText(parse.Bool)
	case "int", "int64", "uint64":
		return asText(parse.Int64)
	case "float64":
		switch flag.Name {
		case "rate", "arrivals":
			return asText(parse.Rate)
		case "confidence", "fault-share", "cv":
			return asText(parse.Share)
		}
		return asText(parse.Float)
	}
	return nil
}

func asText[T any](read func(string) (T, error)) reader {
	return func(text string) (string, error) {
		value, err := read(text)
		return fmt.Sprint(value), err
	}
}

type sharedValue struct {
	pflag.Value
	read reader
}

func (v sharedValue) Set(text string) error {
	if v.Value.Set(text) == nil { // Go's forms, such as 0x10, keep their meaning
		return nil
	}
	text, err := v.read(text)
	if err == nil && v.Value.Set(text) != nil {
		return usageError("the number is out of range")
	}
	return err
}
