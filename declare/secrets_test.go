package declare_test

import (
	"encoding/base64"
	"fmt"
	"regexp"
	"strings"
	"testing"
)

// secretVariables are used in the receivers files below. Each value begins with zq7 and ends with
// qz8, so that the tests also find a part of it.
var secretVariables = map[string]string{
	"WAYBILL_DECLARE_PASSWORD": "zq7password&+%2F:qz8password",
	"WAYBILL_DECLARE_PATH":     `zq7path<&">é%41+/qz8path`,
	"WAYBILL_DECLARE_QUERY":    "zq7query+%26qz8query",
	"WAYBILL_DECLARE_HEADER":   `zq7header"\/é&qz8header`,
	"WAYBILL_DECLARE_ENV":      "zq7env $'\"\\ qz8env\n",
	"WAYBILL_DECLARE_SIGN":     "whsec_zq7SigningSecret+/With24Bytesqz8",
}

func wantNoSecret(t *testing.T, where, text string) {
	t.Helper()
	parts := []string{"zq7", "qz8"}
	for _, value := range secretVariables { // a part that does not depend on its neighbours
		parts = append(parts, base64.StdEncoding.EncodeToString([]byte("ann:" + value))[6:14])
	}
	for _, part := range parts {
		if i := strings.Index(strings.ToLower(text), strings.ToLower(part)); i >= 0 {
			t.Errorf("%s has a secret: %q", where, text[max(0, i-200):min(len(text), i+100)])
		}
	}
}

func TestNoSecretInErrorsOfTheFile(t *testing.T) {
	t.Parallel()
	for name := range secretVariables {
		value := "${" + name + "}"
		for _, receiver := range []string{
			"http: '" + value + "'",
			"http: '" + value + "://sink.example'",
			"http: 'http://" + value + "\t/'",
			"http: 'http://sink.example:" + value + "'",
			"http: {url: 'http://sink.example', method: '" + value + "'}",
			"http: {url: 'http://sink.example', headers: {X: \"" + value + "\\nx\"}}",
			"http: {url: 'http://sink.example', sign: ['" + value + "!']}",
			"exec: {command: [sh], env: {X: \"" + value + "\\0\"}}",
		} {
			_, err := load(t, "receivers:\n- key: a\n  event: x\n  "+receiver+"\n")
			if err == nil || !strings.Contains(err.Error(), "r.yaml:4: ") {
				t.Fatalf("%s: the error is %v", receiver, err)
			}
			wantNoSecret(t, receiver, err.Error())
		}
	}
}

func TestWrongSigningSecretsAreRefusedAndNotShown(t *testing.T) {
	t.Parallel()
	secret := secretVariables["WAYBILL_DECLARE_SIGN"]
	for sign, want := range map[string]string{
		"''":                             "http: secret 1 is empty",
		"[]":                             "http.sign: use a list with at least one value",
		"zq7password":                    "http: secret 1 does not begin with whsec_",
		"[S, whsec_zq7.!qz8]":            "http: secret 2 is not valid base64",
		"'S S'":                          "http: secret 1 is not valid base64",
		"whsec_zq7short":                 "http: secret 1 has 6 bytes instead of 24 to 64",
		secret + strings.Repeat("A", 56): "http: secret 1 has 66 bytes instead of 24 to 64",
		"['${WAYBILL_DECLARE_NONE}', '${WAYBILL_DECLARE_NO_OTHER}']": "http.sign: the environment variable WAYBILL_DECLARE_NONE is not set",
		"S, S":                                 "http.[hidden]: unknown field",
		"[${WAYBILL_DECLARE_SIGN}]":            "${NAME} between braces",
		"{S: S}":                               "http.sign: use a list",
		"S, headers: {webhook-signature: own}": "http: header Webhook-Signature cannot be configured",
	} {
		written := regexp.MustCompile(`\bS\b`).ReplaceAllString(sign, secret)
		_, err := load(t, "receivers:\n- key: a\n  event: x\n  http: {url: 'http://sink.example', sign: "+written+"}\n")
		if err == nil || !strings.HasPrefix(err.Error(), "r.yaml:4: ") || !strings.Contains(err.Error(), want) {
			t.Errorf("sign: %s: got %v, want %s", sign, err, want)
		}
		wantNoSecret(t, sign, fmt.Sprint(err))
	}
}
