package command

import "testing"

func TestInOnlyChangesCommands(t *testing.T) {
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
		if got := In("shop", text); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestRenameKeepsTheNamespace(t *testing.T) {
	got := Rename("`bridge --namespace shop batches 7` or `bridge list`", "app", map[string]string{"batches": "waybill batches"})
	if want := "`app --namespace shop waybill batches 7` or `app list`"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
