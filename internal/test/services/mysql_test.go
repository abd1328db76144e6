package services

import "testing"

func TestOnlyLocksOfATestsOwnTablesLetTimePass(t *testing.T) {
	t.Parallel()
	for lock, want := range map[string]bool{
		"RECORD LOCKS space id 0 page no 9 n bits 320 index PRIMARY of table `shop`.`waybill_delivery`":    true,
		"TABLE LOCK table `shop`.`waybill_event`":                                                          true,
		"TABLE LOCK table `SYS_TABLES`":                                                                    false,
		"TABLE LOCK table `mysql`.`innodb_table_stats`":                                                    false,
		"RECORD LOCKS space id 1 page no 3 n bits 320 index PRIMARY of table `mysql`.`innodb_index_stats`": false,
	} {
		status := `LIST OF TRANSACTIONS FOR EACH SESSION:
---TRANSACTION 698, ACTIVE 0 sec
LOCK WAIT 2 lock struct(s), heap size 1128, 0 row lock(s)
MariaDB thread id 12, OS thread handle 140487642707648, query id 424 127.0.0.1 waybill
------- TRX HAS BEEN WAITING 89 us FOR THIS LOCK TO BE GRANTED:
` + lock + " trx id 698 lock mode X waiting\n"
		if got := showsWaitForRow(status, 12); got != want {
			t.Errorf("%s: got %t, want %t", lock, got, want)
		}
	}
}
