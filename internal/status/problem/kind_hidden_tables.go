package problem

import (
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/internal/status/read"
)

const HiddenTables Kind = "hidden_tables"

var hiddenTablesKind = definition{
	Kind:      HiddenTables,
	Meaning:   "One of your own tables is in Waybill's PostgreSQL schema, and hides another table with the same name.",
	Reporters: []reporter{hiddenTables},
}

func hiddenTables(s *read.State) (found []Finding) {
	for _, hidden := range s.Database.Hidden {
		found = append(found, Finding{
			Kind:    HiddenTables,
			What:    phrase.Brief("your own tables in Waybill's schema hide " + hidden.Tables),
			Details: []string{phrase.Brief("The search_path of the role " + hidden.Role + " reaches Waybill's schema first.")},
			Remedy: Remedy{
				Advice: "Your program may have written to both tables of a name. Unless they are separate on purpose, " +
					"copy the rows that you need to the hidden one. Move your other tables out of Waybill's schema with ALTER TABLE … SET SCHEMA. " +
					"Then put the schema last in the search_path with this SQL, and in any URL that sets it, and restart your program:",
				Command: hidden.Fix,
			},
		})
	}
	return found
}
