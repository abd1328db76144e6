package batches

import (
	"context"
	"errors"
	"fmt"
	"math"
	"regexp"
	"strconv"

	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
)

var errNotAnEvent = errors.New("is not the id of an event: pass the ids that Fire has returned")

// checkMembers refuses sorted ids that the database has never given to an event, such as the ids of photos. It can't
// demand that any of the events exists, because a prune may already have deleted all of them.
func (c call) checkMembers(ctx context.Context, members []int64) error {
	if len(members) == 0 {
		return nil
	}
	if members[0] <= 0 {
		return fmt.Errorf("%d %w", members[0], errNotAnEvent)
	}
	newest := members[len(members)-1]
	if issued, err := c.wasIssued(ctx, newest); issued || err != nil {
		return err
	}
	return fmt.Errorf("%d %w", newest, errNotAnEvent)
}

// wasIssued reports whether the ids of events have reached a number. In doubt, they have.
func (c call) wasIssued(ctx context.Context, id int64) (bool, error) {
	var issued []bool
	if err := c.readLatest(ctx, sqldb.Query(&issued, scan.One, c.sql.wasIssued, named.Args{"event": id})); err != nil {
		return false, err
	}
	if issued[0] || c.sql.showEvents == "" {
		return issued[0], nil
	}
	var next []int64
	err := c.readLatest(ctx, sqldb.Query(&next, scanNextID, c.sql.showEvents))
	return err == nil && id < next[0], err
}

// tableOptions has no counter until the first insert. Some values of sql_mode hide all options.
var tableOptions = regexp.MustCompile(`\n\).* ENGINE=\w+(?: AUTO_INCREMENT=(\d+))?`)

// scanNextID finds the counter in the row of statements.showEvents.
func scanNextID(r scan.Row, next *int64) (err error) {
	var table, definition string
	if err := r.Scan(&table, &definition); err != nil {
		return err
	}
	switch options := tableOptions.FindStringSubmatch(definition); {
	case options == nil:
		*next = math.MaxInt64
	case options[1] == "":
		*next = 1
	default:
		*next, err = strconv.ParseInt(options[1], 10, 64)
	}
	return err
}
