package sample

var mysql = statements{
	lastSamples: lastSamplesSQL(`waybill_tally`, `waybill_history`, `@now`),
	count:       countSQL(`waybill_history`, ` FORCE INDEX (PRIMARY)`, ` FORCE INDEX (by_delivery)`),
	setMark: `
UPDATE waybill_tally SET history_id = @to
 WHERE minute = @minute AND receiver = '' AND history_id IS NULL;
SELECT 1 FROM DUAL WHERE ROW_COUNT() > 0`,
	write: `
INSERT INTO waybill_tally (minute, receiver, withdrawn) VALUES (@minute, @receiver, @withdrawn)
    ON DUPLICATE KEY UPDATE withdrawn = @withdrawn`,
}
