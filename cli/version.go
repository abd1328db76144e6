package cli

import (
	"io"

	"github.com/spf13/cobra"

	"github.com/waybill-go/waybill/internal/engine/buildinfo"
)

func versionCommand() *cobra.Command {
	return withJSON(&cobra.Command{
		Use:   "version",
		Short: "Show the version and the commit of this program",
		Long: `Show the version and the commit of this program.

There is no commit after 'go install' of a release. It is the commit of the release's tag.`,
		Example: "  bridge version\n  bridge version --json | jq -r .version",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			info := buildinfo.Read()
			return printAs(cmd, info, func(out io.Writer) {
				lines := newTable(2)
				for _, line := range [][2]string{
					{"version", info.Version}, {"waybill", info.Waybill}, {"commit", info.Commit},
					{"date", info.Date}, {"go", info.Go}, {"platform", info.Platform},
				} {
					if line[1] != "" {
						lines.add(line[0], line[1])
					}
				}
				lines.print(out)
			})
		},
	})
}
