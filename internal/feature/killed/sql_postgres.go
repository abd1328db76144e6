package killed

var postgres = statements{
	lowerLostRuns: `
UPDATE waybill.delivery SET starts = attempts + @lost::integer
 WHERE id = @id::bigint AND starts > attempts + @lost::integer AND (status <> 'claimed' OR taken_at IS NULL)`,
	setAside: `
UPDATE waybill.delivery
   SET status = 'pending', available_at = lease_expires_at, lease_expires_at = NULL, taken_at = NULL, last_error = @error::text
 WHERE id = @id::bigint AND status <> 'pending' AND claimed_at = @claimed_at::timestamptz AND cancelled_at IS NULL`,
}
