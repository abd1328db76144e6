package secrets

import "testing"

func TestHideURLs(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		`Post "https://hooks.example/services/T0/SECRET": EOF`:  `Post "https://hooks.example/…": EOF`,
		`Get "http://ann:***@h:80?key=a SECRET\"x": EOF`:        `Get "http://h:80/…": EOF`,
		`Post "hooks.example/SECRET": unsupported scheme ""`:    `Post "hooks.example/…": unsupported scheme ""`,
		`parse "http://ann:12/SECRET@h": invalid`:               `parse "http://[hidden]/…": invalid`,
		`parse "127.0.0.1:80/hook/SECRET": first path segment`:  `parse "127.0.0.1:80/…": first path segment`,
		`call https://SECRET@h/, then (amqp://a:S@CRET@[::1]).`: `call https://h/, then (amqp://[::1]).`,
		`GET https://h/bot1:SECRET/it's#SECRET: 404`:            `GET https://h/…: 404`,
		`{"url":"https:\/\/h\/SECRET"}`:                         `{"url":"https:\/\/h/…"}`,
		`POST http://127.0.0.1:80/…: 500`:                       `POST http://127.0.0.1:80/…: 500`,
		`POST https://[hidden]: 500`:                            `POST https://[hidden]: 500`,
		`POST https://[hidden].example:8/…: 500`:                `POST https://[hidden].example:8/…: 500`,
		`url does not begin with http:// or https://`:           `url does not begin with http:// or https://`,
		`open /srv/a.txt: Get "a/b"`:                            `open /srv/a.txt: Get "a/b"`,
	} {
		if got := HideURLs(text); got != want {
			t.Errorf("%s\n got %s\nwant %s", text, got, want)
		}
	}
}
