package sqldb

// MySQL is the dialect of package store/mysql, which also works with MariaDB.
var MySQL = &Dialect{Name: "MySQL", answerIn: func(error) Answer { return Answer{} }}

// RecognizeMySQL is for the function init of store/mysql. The errors of that driver have no method for their code, and
// this package must not link the driver.
func RecognizeMySQL(answerIn func(error) Answer) { MySQL.answerIn = answerIn }
