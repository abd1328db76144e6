package web_test

import (
	"log"
	"net/http"

	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/web"
)

func ExampleNew() {
	var (
		st           store.Store                                     // from postgres.Open, mysql.Open or sqlite.Open
		currentAdmin func(*http.Request) (name string, isAdmin bool) // your own login
	)

	dashboard, err := web.New(web.Config{
		Store: st,
		Who: func(r *http.Request) (web.User, bool) {
			name, isAdmin := currentAdmin(r)
			return web.User{Name: name, Role: web.Operate}, isAdmin
		},
	})
	if err != nil {
		log.Fatal(err)
	}
	http.Handle("/waybill/", http.StripPrefix("/waybill", dashboard))
}
