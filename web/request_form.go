package web

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime"
	"mime/multipart"
	"net/http"
	"net/url"
	"time"
)

// maxForm is enough for the set of a million deliveries.
const maxForm = 4 << 20

// readForm sets r.Form to the parameters of the query and the body. It refuses what it cannot read,
// because a lost parameter widens an action. Size and time are limited.
func readForm(w http.ResponseWriter, r *http.Request) (err error) {
	if r.Form, err = url.ParseQuery(r.URL.RawQuery); err != nil {
		return err
	}
	for name, values := range r.PostForm { // a handler of the application has read the body
		r.Form[name] = append(r.Form[name], values...)
	}
	if r.Body == nil || r.Body == http.NoBody {
		return nil
	}
	client := http.NewResponseController(w)
	_ = client.SetReadDeadline(time.Now().Add(timeout)) // not every server has deadlines
	defer client.SetReadDeadline(time.Time{})
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxForm))
	if _, large := errors.AsType[*http.MaxBytesError](err); large {
		return fmt.Errorf("it has more than %d MiB: select fewer deliveries, or use the command line", maxForm>>20)
	}
	if err != nil || len(body) == 0 {
		return err
	}
	return addBody(r.Form, r.Header.Get("Content-Type"), bytes.TrimPrefix(body, []byte("\uFEFF")))
}

func addBody(form url.Values, contentType string, body []byte) error {
	switch kind, options, _ := mime.ParseMediaType(contentType); {
	case kind == "application/json", bytes.HasPrefix(bytes.TrimSpace(body), []byte("{")): // curl -d calls any body a form
		return addJSON(form, body)
	case kind == "multipart/form-data":
		return addParts(form, multipart.NewReader(bytes.NewReader(body), options["boundary"]))
	case kind != "application/x-www-form-urlencoded":
		return fmt.Errorf("its Content-Type is %q: use application/json or application/x-www-form-urlencoded", contentType)
	}
	for pair := range bytes.SplitSeq(body, []byte("&")) { // ParseQuery refuses more than 10,000 at once
		field, err := url.ParseQuery(string(pair))
		if err != nil {
			return err
		}
		for name := range field {
			form.Add(name, field.Get(name))
		}
	}
	return nil
}

func addParts(form url.Values, parts *multipart.Reader) error {
	for {
		part, err := parts.NextPart()
		if err == io.EOF { // a truncated body gives a wrapped error
			return nil
		}
		if err != nil {
			return err
		}
		value, err := io.ReadAll(part)
		if err != nil {
			return err
		}
		form.Add(part.FormName(), string(value))
	}
}

// addJSON reads an object field by field, because a map would lose a repeated name.
func addJSON(form url.Values, body []byte) error {
	if err := json.Unmarshal(body, new(json.RawMessage)); err != nil {
		return fmt.Errorf("it is not JSON: %w", err)
	}
	decoder := json.NewDecoder(bytes.NewReader(body)) // cannot fail on valid JSON
	decoder.UseNumber()
	if first, _ := decoder.Token(); first != json.Delim('{') {
		return errors.New(`it is not a JSON object: write {"name": "value"}`)
	}
	for decoder.More() {
		var value any
		name, _ := decoder.Token()
		_ = decoder.Decode(&value)
		list, isList := value.([]any)
		if !isList {
			list = []any{value}
		}
		if len(list) == 0 {
			return fmt.Errorf("%.100q is an empty list: add a value", name)
		}
		for _, element := range list {
			switch element.(type) {
			case nil:
				element = ""
			case []any, map[string]any:
				return fmt.Errorf("%.100q is nested: use text, a number, true or false", name)
			}
			form.Add(fmt.Sprint(name), fmt.Sprint(element))
		}
	}
	return nil
}
