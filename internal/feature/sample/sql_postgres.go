package sample

var postgres = statements{
	lastSamples: lastSamplesSQL(`waybill.tally`, `waybill.history`, `now()`),
	count:       countSQL(`waybill.history`, ``, ``),
	setMark: `
UPDATE waybill.tally SET history_id = @to::bigint
 WHERE minute = @minute::timestamptz AND receiver = '' AND history_id IS NULL RETURNING history_id`,
	write: `
INSERT INTO waybill.tally (minute, receiver, withdrawn) VALUES (@minute::timestamptz, @receiver::text, @withdrawn::bigint)
    ON CONFLICT (minute, receiver) DO UPDATE SET withdrawn = excluded.withdrawn`,
}
