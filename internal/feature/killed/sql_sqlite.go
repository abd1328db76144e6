package killed

var sqlite = statements{
	lowerLostRuns: `
UPDATE waybill_delivery SET starts = attempts + @lost
 WHERE id = @id AND starts > attempts + @lost AND (status <> 'claimed' OR taken_at IS NULL)`,
	setAside: `
UPDATE waybill_delivery
   SET status = 'pending', available_at = lease_expires_at, lease_expires_at = NULL, taken_at = NULL, last_error = @error
 WHERE id = @id AND status <> 'pending' AND claimed_at = @claimed_at AND cancelled_at IS NULL`,
}
