package command

import "testing"

func TestAnAddressOnlyChangesCommands(t *testing.T) {
	for text, want := range map[string]string{
		"bridge status":                             "bridge --namespace shop status",
		"bridge resume a && bridge retry --now":     "bridge --namespace shop resume a && bridge --namespace shop retry --now",
		"run `bridge list` or `bridge hand-over`":   "run `bridge --namespace shop list` or `bridge --namespace shop hand-over`",
		"bridge --namespace other status":           "",
		"bridge has been down since 06:33":          "",
		"the `bridge collapsed`, see bridge status": "",
		"bridge statuses":                           "",
	} {
		if want == "" {
			want = text
		}
		if got := (Address{Store: "--namespace shop"}).Apply(text); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestAnAddressKeepsTheStoreOfACommand(t *testing.T) {
	got := Address{Program: "app", Paths: map[string]string{"batches": "waybill batches"}, Store: "--namespace other"}.
		Apply("`bridge --namespace shop --fingerprint bdfghj batches 7` or `bridge list`")
	if want := "`app --namespace shop --fingerprint bdfghj waybill batches 7` or `app --namespace other list`"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
