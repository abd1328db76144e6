package cli

import (
	"cmp"
	"io"

	"github.com/spf13/cobra"

	"github.com/waybill-go/waybill/internal/base/buildinfo"
)

func versionCommand() *cobra.Command {
	return withJSON(&cobra.Command{
		Use:   "version",
		Short: "Show this program's version and commit",
		Long: `Show this program's version and commit.

Waybill's own binaries print a release from CHANGELOG.md, followed by the commit if Go recorded
it. An application that embeds these commands prints its own version and commit, and Waybill's
version on the line "waybill". In JSON, "release" is always Waybill's.`,
		Example: "  bridge version\n  bridge version --json | jq -r .release",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			info := buildinfo.Read()
			return printAs(cmd, info, func(out io.Writer) {
				lines := newTable(2)
				for _, line := range [][2]string{
					{"version", info.Version}, {"waybill", cmp.Or(info.Waybill, "v"+info.Release)}, {"commit", info.Commit},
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
