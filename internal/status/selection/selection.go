// Package selection says what an operator's selection means, so that the commands and the dashboard cannot disagree.
// They only read flags or forms, and choose the words of the answer.
//
// These rules are part of package ops. They are kept out of its functions because they would change the results of
// programs, which pass exact filters.
package selection
