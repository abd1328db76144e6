package leftover

var sqlite = statements{
	prefix: `waybill_`,
	failed: `waybill_history INDEXED BY waybill_history_failed WHERE outcome = 'failed' AND retried_at IS NULL`,
	newer:  `waybill_schema WHERE version = 14`,
}
