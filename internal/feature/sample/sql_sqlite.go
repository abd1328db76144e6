package sample

var sqlite = statements{
	lastSamples: lastSamplesSQL(`waybill_tally`, `waybill_history`, `@now`),
	count:       countSQL(`waybill_history`, ` NOT INDEXED`, ` INDEXED BY waybill_history_delivery`),
	setMark: `
UPDATE waybill_tally SET history_id = @to
 WHERE minute = @minute AND receiver = '' AND history_id IS NULL RETURNING history_id`,
	write: `
INSERT INTO waybill_tally (minute, receiver, withdrawn) VALUES (@minute, @receiver, @withdrawn)
    ON CONFLICT (minute, receiver) DO UPDATE SET withdrawn = excluded.withdrawn`,
}
