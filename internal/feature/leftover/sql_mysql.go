package leftover

var mysql = statements{
	prefix: `waybill_`,
	failed: `waybill_history FORCE INDEX (by_failure) WHERE is_failed = 1`,
	newer:  `waybill_version WHERE version = 8`,
}
