package leftover

var postgres = statements{
	prefix: `waybill.`,
	failed: `waybill.history WHERE outcome = 'failed' AND retried_at IS NULL`,
	newer:  `waybill.version WHERE version = '13'`,
}
