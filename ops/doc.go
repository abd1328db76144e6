// Package ops provides the operations of the command line as functions, for example for a
// dashboard.
//
// The prefix of a file says what its functions do:
//
//	status_*    Status reads the state of receivers, lanes and processes into a Report
//	forecast*   when a backlog will be done
//	problem_*   the rules that find problems in a Report; problem.go has their order
//	show_*      functions that only read, such as List, Delivery and Errors
//	action_*    functions that change something, and record who did it
package ops
