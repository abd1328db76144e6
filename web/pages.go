package web

import (
	"cmp"
	"net/http"
	"net/url"
	"strings"
)

// sections are the tabs of the navigation, in order.
//
// To add a page, declare it in its own file, as page_batches.go does, and write its template. Then add its section
// here, or add the page to an existing section. The tests tell you what openapi.yaml is missing.
var sections = []section{
	overviewSection,
	deliveriesSection,
	errorsSection,
	receiversSection,
	schedulesSection,
	batchesSection,
	incomingSection,
	limitsSection,
	actionsSection,
	sizingSection,
}

// section is a tab of the navigation, with its pages and their actions.
type section struct {
	title   string
	pages   []view // the tab links to the first one
	actions []action
}

// view is a page, and the same data as JSON.
type view struct {
	method  string // defaults to GET
	path    string // as package http writes patterns
	name    string // of the template
	role    Role
	answer  func(*request) (any, error)
	accepts []parameter
	// back lets an action return to this page, if its link has back=PATH. It gets the action's request, and returns
	// the parameters for the page.
	back func(*request) url.Values

	action *action // only set by action.views
}

// withoutParameters is view.back for a page that needs nothing from the action's request.
func withoutParameters(*request) url.Values { return url.Values{} }

// link returns the path of a view, relative to the overview.
func (v view) link() string { return strings.TrimSuffix(v.path[1:], "{$}") }

// views returns all pages, including those of the actions.
func views() (all []view) {
	for _, s := range sections {
		for _, v := range s.pages {
			v.method = cmp.Or(v.method, http.MethodGet)
			all = append(all, v)
		}
		for _, a := range s.actions {
			all = append(all, a.views()...)
		}
	}
	return all
}
