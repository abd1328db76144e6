package cli

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/cli/demo"
	"github.com/waybill-go/waybill/internal/advice"
	"github.com/waybill-go/waybill/internal/connect/wire"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/sizing"
	"github.com/waybill-go/waybill/store"
)

// This file keeps the commands, flags, URLs and JSON keys of format 1 (commit e0858d5) working.
// The help shows none of them. A name that exists in both releases has today's meaning.

// Commands and flags

// addAliases adds the old flags of the command with this name.
func (a *app) addAliases(name string, cmd *cobra.Command) {
	old := pflag.NewFlagSet(name, pflag.ContinueOnError)
	in := func(names ...string) bool { return slices.Contains(names, name) }
	if in("relay", "worker", "fire") {
		old.String("wake", "", "notify, or poll for --poll-only")
		old.Duration("wake-interval", 0, "notifications are limited automatically, or by --notify-interval")
	}
	if in("relay", "worker") {
		old.Bool("strict", false, "a RabbitMQ queue with other arguments is used, with a warning")
	}
	if in("relay", "simulate") {
		old.String("window", "", "auto, or off for --no-window")
		old.Duration("window-horizon", 0, "as --max-wait")
	}
	switch name {
	case "relay":
		old.Duration("orphan-after", 0, "deliveries to undeclared receivers stay pending")
	case "status":
		old.StringSlice("admin", nil, "the state of all processes is read from the database")
	case "health":
		old.Duration("timeout", 5*time.Second, "longest wait for the answer")
	case "simulate":
		old.Float64("rate", 0, "rows per second that all workers settle")
		old.Int("newest", storedRows, "number of rows for --arrivals-from store")
		old.Int("max-events", 0, "number of events after which the simulation stops")
	case "migrate":
		addOldMigrations(cmd)
	}
	old.VisitAll(func(flag *pflag.Flag) {
		flag.Hidden = true
		if in("relay", "worker", "fire") {
			flag.Annotations = map[string][]string{variables: {variableName(flag.Name)}}
		}
	})
	cmd.Flags().AddFlagSet(old)
	cmd.PreRunE = func(*cobra.Command, []string) (err error) {
		old.VisitAll(func(flag *pflag.Flag) {
			if flag.Changed || variableOf(flag) != "" {
				err = cmp.Or(err, a.applyOldFlag(cmd, flag))
			}
		})
		return err
	}
}

func (a *app) applyOldFlag(cmd *cobra.Command, flag *pflag.Flag) error {
	name, value := "--"+flag.Name, flag.Value.String()
	if !flag.Changed {
		name = variableOf(flag)
	}
	// A flag overrides a variable. Of two flags or two variables, today's name wins.
	set := func(successor, value string, rivals ...string) error {
		if cmd.Flags().Changed(successor) ||
			!flag.Changed && (variableOf(cmd.Flag(successor)) != "" || slices.ContainsFunc(rivals, cmd.Flags().Changed)) {
			return nil
		}
		return cmd.Flags().Set(successor, value)
	}
	switch flag.Name {
	case "wake":
		if value != "notify" && value != "poll" {
			return usagef("%s: use notify or poll", name)
		}
		return set("poll-only", fmt.Sprint(value == "poll"))
	case "window":
		if value != "auto" && value != "off" {
			return usagef("%s: use auto or off", name)
		}
		return set("no-window", fmt.Sprint(value == "off"), "max-wait")
	case "window-horizon":
		if off, _ := cmd.Flags().GetBool("no-window"); off && !flag.Changed {
			return nil
		}
		return set("max-wait", value)
	case "wake-interval", "strict", "orphan-after", "admin":
		a.warnIgnored(name, flag.Usage)
	}
	return nil
}

func (a *app) warnIgnored(setting, reason string) {
	a.log.Warn("a setting of an earlier release is ignored", "setting", setting, "reason", reason)
}

func addOldMigrations(migrate *cobra.Command) {
	for name, flag := range map[string]string{"up": "", "status": "status", "print": "print"} {
		migrate.AddCommand(&cobra.Command{Use: name, Hidden: true, Args: cobra.NoArgs, RunE: func(cmd *cobra.Command, _ []string) error {
			if flag != "" {
				if err := migrate.Flags().Set(flag, "true"); err != nil {
					return err
				}
			}
			return migrate.RunE(cmd, nil)
		}})
	}
	down := &cobra.Command{Use: "down", Hidden: true, Args: cobra.NoArgs, RunE: func(*cobra.Command, []string) error {
		return errors.New("migrate down changes nothing, because migrations only go forward: see docs/operate/upgrade.md")
	}}
	down.Flags().Bool("force", false, "has no effect")
	down.Flags().Bool("queue", false, "has no effect")
	migrate.AddCommand(down)
}

func healthTimeout(cmd *cobra.Command) (time.Duration, error) {
	timeout, err := cmd.Flags().GetDuration("timeout")
	if timeout <= 0 {
		return 0, usagef("--timeout %s: use a time above 0", timeout)
	}
	return timeout, err
}

// scenarioName accepts the old names of scenarios.
func scenarioName(name string) string {
	old := map[string]sizing.FaultKind{"broker-loss": sizing.QueueLoss, "relay-loss": sizing.RelaysDown}
	return cmp.Or(string(old[name]), name)
}

// applyOldFlags changes a complete simulation.
func (f *simulateFlags) applyOldFlags(flags *pflag.FlagSet) error {
	s, given := &f.simulation, flags.Changed
	f.newest, _ = flags.GetInt("newest") // addAliases has added these flags
	rate, _ := flags.GetFloat64("rate")
	if given("max-events") {
		s.MaxEvents, _ = flags.GetInt("max-events")
	}
	switch {
	case f.newest < 1 || s.MaxEvents < 1:
		return usagef("--newest and --max-events must be 1 or more")
	case !given("rate"):
		return nil
	case !(rate > 0) || math.IsInf(rate, 1):
		return usagef("--rate %g: use a number above 0", rate)
	case given("run") && !given("workers"):
		s.Workers = max(1, int(math.Round(rate*s.Run.Seconds())))
	case given("run") && math.Abs(float64(s.Workers)/s.Run.Seconds()-rate) > rate/100:
		return usagef("--rate is not --workers ÷ --run: remove one")
	}
	s.Run = time.Duration(float64(s.Workers) / rate * float64(time.Second))
	if s.Steady && !given("arrivals") {
		s.Arrivals = 0.8 * rate
	}
	return nil
}

// asksForBatch reports whether size has only a lease and a run.
func asksForBatch(flags *pflag.FlagSet) bool {
	return flags.Changed("lease") && flags.Changed("run") &&
		!slices.ContainsFunc([]string{"backlog", "arrivals", "rate", "workers", "live", "table", "plot", "check"}, flags.Changed)
}

// sizeBatch prints how many runs fit into a lease, one after the other.
func sizeBatch(cmd *cobra.Command, load sizing.Load) error {
	if load.Lease <= 0 || load.Run <= 0 {
		return usagef("--lease and --run must be above 0")
	}
	if load.Run-load.Lease > load.Lease/10 {
		return fmt.Errorf("a run of %s does not fit into a lease of %s: use a longer lease", load.Run, load.Lease)
	}
	const note = "--batch-size need not depend on this, because each run gets its own lease when it starts"
	answer := batchKeys(load.Lease, load.Run)
	answer["judged_lease_seconds"], answer["warnings"] = load.Lease.Seconds(), []string{note}
	answer["inputs"] = inputKeys(cmd, "default", keys{"lease_seconds": load.Lease.Seconds(), "per_row_seconds": load.Run.Seconds()})
	return printAs(cmd, answer, func(out io.Writer) {
		fmt.Fprintf(out, "%d rows of a batch start within a lease of %s plus a tenth, with runs of %s.\n", answer["batch_inside_lease"], load.Lease, load.Run)
		fmt.Fprintf(out, "%d of them start within that tenth. Batches of %d leave room for slower rows.\n", answer["batch_without_extension"], answer["batch_recommended"])
		fmt.Fprintln(out, note+".")
	})
}

// plotPath appends .svg to the name of a PNG file, so that no other chart is overwritten.
func (a *app) plotPath(path string) string {
	if !strings.EqualFold(filepath.Ext(path), ".png") {
		return path
	}
	a.warnIgnored("--plot with .png", "charts are SVG, so the file is "+path+".svg")
	return path + ".svg"
}

// URLs

const noRiverOnSQLite = "River needs PostgreSQL: with SQLite, use --backend local:"

func (a *app) demoBackend(config demo.Config) string {
	switch {
	case config.Backend != "river":
		return a.queueURL(config.Backend)
	case config.Store != "":
		return "river:"
	}
	a.warnIgnored("--backend river", noRiverOnSQLite)
	return demo.Local
}

// queueURL translates an old URL. It leaves all others as they are, also invalid ones.
func (a *app) queueURL(text string) string {
	switch scheme, _, _ := strings.Cut(strings.ToLower(text), ":"); {
	case scheme == "river+sqlite":
		a.log.Warn("the queue of an earlier release cannot be used", "reason", noRiverOnSQLite)
	case wire.HasTables(text):
		text, value := wire.CutOption(text, "poll_only")
		if value != "" {
			a.warnIgnored("?poll_only", "River also polls without it")
		}
		return text
	case scheme == "amqp" || scheme == "amqps":
		return a.rabbitURL(text)
	}
	return text
}

// nextURL matches a comma between two URLs. A password can have other commas.
var nextURL = regexp.MustCompile(`\s*,\s*(amqps?://)`)

// rabbitURL joins a list of URLs to one URL with several hosts.
func (a *app) rabbitURL(text string) string {
	var kind, passive string
	nodes := strings.Split(nextURL.ReplaceAllString(text, "\n$1"), "\n")
	for i, node := range nodes {
		node, nodeKind := wire.CutOption(node, "queue_type")
		node, nodePassive := wire.CutOption(node, "passive")
		nodes[i], kind, passive = node, cmp.Or(kind, nodeKind), cmp.Or(passive, nodePassive)
	}
	if passive != "" {
		a.warnIgnored("?passive", "an existing queue is also used without the permission to declare it")
	} else if len(nodes) == 1 && kind != "quorum" {
		return text
	}
	var first *url.URL
	var hosts []string
	query := url.Values{}
	for _, node := range nodes {
		u, err := url.Parse(node)
		if err != nil || u.Fragment != "" || strings.Contains(u.Path+u.RawQuery, "@") { // the host may be part of a password
			return text
		}
		first = cmp.Or(first, u)
		if u.Scheme != first.Scheme || u.User.String() != first.User.String() || cmp.Or(u.Path, "/") != cmp.Or(first.Path, "/") {
			a.warnIgnored("the URL of "+u.Host, "all nodes need the same scheme, user and virtual host")
			continue
		}
		hosts = append(hosts, u.Host)
		maps.Copy(query, u.Query())
	}
	if kind != "" && kind != "quorum" {
		query.Set("queue_type", kind)
	}
	first.Host, first.RawQuery = strings.Join(hosts, ","), query.Encode()
	return first.String()
}

// JSON keys

type keys = map[string]any

// extended is the JSON object of a struct with more keys. Those that it has keep their place.
type extended struct {
	value any
	more  keys
}

func (e extended) MarshalJSON() ([]byte, error) {
	text, err := jsonText(e.value)
	if err != nil {
		return nil, err
	}
	var names []string
	all := keys{}
	decoder := json.NewDecoder(strings.NewReader(text))
	for _, err = decoder.Token(); err == nil && decoder.More(); {
		var value json.RawMessage
		name, _ := decoder.Token() // Decode reports its error too
		err = decoder.Decode(&value)
		names, all[fmt.Sprint(name)] = append(names, fmt.Sprint(name)), value
	}
	for _, name := range slices.Sorted(maps.Keys(e.more)) {
		if all[name] == nil {
			names = append(names, name)
		}
		all[name] = e.more[name]
	}
	var pairs [][]byte
	for _, name := range names {
		text, failed := jsonText(all[name])
		pairs, err = append(pairs, fmt.Appendf(nil, "%q:%s", name, text)), cmp.Or(err, failed)
	}
	return fmt.Appendf(nil, "{%s}", bytes.Join(pairs, []byte(","))), err
}

func demoJSON(s demo.Summary) any {
	return extended{s, keys{"dead": s.Failed, "owed": s.Deliveries - s.Succeeded - s.Failed, "stale_copies": s.Refused}}
}

func lanesJSON(lanes []*ops.Lane) (all []extended) {
	for _, lane := range lanes {
		more := keys{"handoff_lease_seconds": lane.QueueLease}
		if pause := lane.Pause; pause != nil && !pause.Until.IsZero() {
			more["pause"] = extended{pause, keys{"left_seconds": pause.Left.Seconds()}}
		}
		all = append(all, extended{lane, more})
	}
	return all
}

// Limits that keep status --json cheap on a large database.
const (
	scannedBytes = 200 << 20 // size of the tables × receivers, because each count reads the whole history
	listedRows   = 10_000
)

// oldStatus reads what only the old keys of the status need. A key is null if its query fails,
// because the rest of the status is more important.
type oldStatus struct {
	*ops.Report
	ctx    context.Context
	store  store.Store
	small  bool
	queued map[string]*int // by receiver
}

func statusJSON(cmd *cobra.Command, st store.Store, report *ops.Report) any {
	s := oldStatus{report, cmd.Context(), st, report.Database.Bytes*int64(len(report.Receivers)+1) <= scannedBytes, map[string]*int{}}
	receivers, unknown, scheduled, running := []extended{}, []string{}, int64(0), int64(0)
	for _, r := range report.Receivers {
		s.queued[r.Key] = new(int)
		if r.Waiting > 0 {
			s.queued[r.Key] = s.count(r.Key, waybill.Queued)
		}
		more := s.counts(r.Key, r.Failed, r.Running)
		more["key"], more["known"], more["owed"] = r.Key, r.Declared, r.Owed()
		more["oldest_owed_seconds"] = max(0, s.At.Sub(cmp.Or(r.Oldest, s.At)).Seconds())
		receivers, scheduled, running = append(receivers, extended{r, more}), scheduled+r.Scheduled, running+r.Running
		if !r.Declared && r.Owed() > 0 {
			unknown = append(unknown, r.Key)
		}
	}
	s.queued[""] = sum(slices.Collect(maps.Values(s.queued))...)
	more := s.counts("", report.Failed, running)
	maps.Copy(more, keys{
		"scheduled": scheduled, "receivers": receivers, "lanes": s.lanes(), "wake_ups": s.wakeUps(),
		"unknown_receivers": unknown, "unknown_events": s.unknownEvents(), "live": nil,
	})
	if cmd.Flags().Changed("admin") || os.Getenv(variableName("admin")) != "" {
		more["live"] = s.live()
	}
	return extended{report, more}
}

// counts returns the numbers of a receiver, or of all if it is empty.
func (s oldStatus) counts(receiver string, failed, running int64) keys {
	return keys{
		"dead": failed, "orphaned": 0, "claimed": sum(s.queued[receiver], new(int(running))),
		"succeeded": s.count(receiver, waybill.Succeeded), "cancelled": s.count(receiver, waybill.Cancelled),
	}
}

func (s oldStatus) count(receiver string, status waybill.Status) *int {
	if status.Settled() && !s.small {
		return nil
	}
	n, err := s.store.Matching(s.ctx, store.Filter{Receiver: receiver, Status: status})
	if err != nil {
		return nil
	}
	return &n
}

// sum returns nil if a number is unknown.
func sum(numbers ...*int) *int {
	total := 0
	for _, n := range numbers {
		if n == nil {
			return nil
		}
		total += *n
	}
	return &total
}

// list reports false unless it returns all deliveries with the status.
func (s oldStatus) list(status waybill.Status) ([]store.Delivery, bool) {
	rows, err := s.store.Deliveries(s.ctx, store.Filter{Status: status, Limit: listedRows})
	return rows, err == nil && len(rows) < listedRows
}

func (s oldStatus) lanes() []extended {
	all := lanesJSON(s.Lanes)
	queued, complete := s.list(waybill.Queued)
	for i, lane := range s.Lanes {
		waiting, running, slots, oldest := new(int), int64(0), 0, 0.0
		for _, r := range s.Receivers {
			if r.Lane == lane.Name {
				waiting, running = sum(waiting, s.queued[r.Key]), running+r.Running
			}
		}
		for _, d := range queued {
			if slices.Contains(lane.Receivers, d.Receiver) {
				oldest = max(oldest, lane.QueueLease-d.LeaseEndsAt.Sub(s.At).Seconds())
			}
		}
		for _, process := range s.Processes {
			if slices.Contains(process.Lanes, lane.Name) {
				slots += process.Slots
			}
		}
		more := all[i].more
		maps.Copy(more, keys{"waiting": waiting, "running": running, "given_back": 0, "oldest_waiting_seconds": nil})
		if complete {
			more["oldest_waiting_seconds"] = oldest
		}
		if lane.Queue != nil {
			queue := keys{"consumers": slots, "oldest_seconds": nil}
			if lane.Queue.Oldest != nil {
				queue["oldest_seconds"] = lane.Queue.Oldest.Seconds()
			}
			more["queue"] = extended{lane.Queue, queue}
		}
	}
	return all
}

// unknownEvents counts pending deliveries to receivers that are declared for another event.
func (s oldStatus) unknownEvents() []keys {
	if s.Owed >= listedRows {
		return nil
	}
	pending, complete := s.list(waybill.Pending)
	if !complete {
		return nil
	}
	owed, all := map[[2]string]int{}, []keys{}
	for _, d := range pending {
		if r := s.store.Info().Registry.Receiver(d.Receiver); r != nil && r.Accepts(&waybill.Event{Name: d.Event}) != nil {
			owed[[2]string{d.Receiver, d.Event}]++
		}
	}
	for _, pair := range slices.SortedFunc(maps.Keys(owed), func(a, b [2]string) int { return slices.Compare(a[:], b[:]) }) {
		all = append(all, keys{"receiver": pair[0], "event": pair[1], "owed": owed[pair]})
	}
	return all
}

// wakeUps says whether the running relays get notifications.
func (s oldStatus) wakeUps() keys {
	found := keys{"heard": nil}
	for _, process := range s.Processes {
		if process.Queue == nil {
			continue
		}
		if process.Queue.Polling != "" {
			return keys{"heard": false, "error": process.Queue.Polling}
		}
		found["heard"] = true
	}
	return found
}

// live adds up the windows of the relays of each lane.
func (s oldStatus) live() keys {
	var lanes []keys
	for _, lane := range s.Lanes {
		var all store.QueueState
		for _, process := range s.Processes {
			if q := process.Queue; q != nil && slices.Contains(process.Lanes, lane.Name) {
				all.Size, all.Waiting, all.Drain, all.Stalled = all.Size+q.Size, all.Waiting+q.Waiting, all.Drain+q.Drain, all.Stalled || q.Stalled
			}
		}
		found := keys{"lane": lane.Name, "owed": lane.Owed, "relays": lane.Relays}
		if all.Size > 0 {
			maps.Copy(found, keys{"window": all.Size, "window_waiting": all.Waiting, "drain_per_second": all.Drain, "stalled": all.Stalled})
		}
		lanes = append(lanes, found)
	}
	return keys{"lanes": lanes}
}

func batchKeys(lease, perRow time.Duration) keys {
	inside, early := (uint64(lease)+uint64(lease/10))/uint64(perRow), uint64(lease/10/perRow)+1
	return keys{"batch_inside_lease": inside, "batch_without_extension": early, "batch_recommended": max(3, min(inside, early)) - 2}
}

func predictionJSON(p sizing.Prediction) extended {
	return extended{p, keys{"stale_copies": p.StaleMessages, "collapse_backlog": p.CollapseFrom}}
}

// inputFlags has the flags of the inputs that are not named like their flag.
var inputFlags = map[string]string{
	"ahead_rows": "backlog", "rows": "backlog", "drain_per_second": "rate", "service_seconds": "run", "per_row_seconds": "run",
	"arrivals_per_second": "arrivals", "lease_seconds": "lease", "stale_cost_seconds": "stale-cost", "stale_share": "stale-cost",
	"target_seconds": "max-wait", "fault_at_seconds": "fault-at", "fault_for_seconds": "fault-for", "fault_share": "fault-share",
}

// inputKeys adds the source to each value. It is "typed" if the flag is given.
func inputKeys(cmd *cobra.Command, source string, values keys) keys {
	inputs := keys{}
	for name, value := range values {
		inputs[name] = keys{"value": value, "source": source}
		if cmd.Flags().Changed(cmp.Or(inputFlags[name], name)) {
			inputs[name] = keys{"value": value, "source": "typed"}
		}
	}
	return inputs
}

func withStaleCost(cost time.Duration, values keys) keys {
	if cost == sizing.FullSlot {
		values["stale_share"] = 1
	} else {
		values["stale_cost_seconds"] = cost.Seconds()
	}
	return values
}

func sizeJSON(cmd *cobra.Command, r *advice.Report) any {
	load, source, warnings := r.Load, "default", []string{}
	more := batchKeys(time.Duration(r.Judged*float64(time.Second)), time.Millisecond)
	if live := r.Live; live != nil {
		source = "live"
		more["live"] = extended{live, keys{
			"as_of": time.Now().UTC(), "queued_rows": live.Queued, "due_rows": live.Due, "takes": live.Runs, "settled_rows": live.Runs,
			"expected_wait_seconds": float64(live.Queued+live.Due) / load.Drain,
		}}
	}
	if r.Verdict == advice.TooShort {
		warnings = append(warnings, r.Sentence())
	}
	if r.Table != nil {
		more["table"] = tableJSON(r)
	}
	workers := max(1, load.Workers)
	inputs := inputKeys(cmd, source, keys{"ahead_rows": load.Backlog, "workers": workers, "lease_seconds": r.Judged})
	if r.Live != nil && r.Live.Load.Samples == 0 { // there were too few runs
		source = "default"
	}
	maps.Copy(inputs, inputKeys(cmd, source, keys{
		"drain_per_second": load.Drain, "cv": load.CV, "samples": load.Samples,
		"service_seconds": cmp.Or(load.Run.Seconds(), float64(workers)/load.Drain), "arrivals_per_second": load.Arrivals,
	}))
	maps.Copy(inputs, inputKeys(cmd, "default", withStaleCost(load.StaleCost, keys{"confidence": load.Confidence})))
	maps.Copy(more, predictionJSON(r.Prediction).more)
	maps.Copy(more, keys{
		"confidence": load.Confidence, "stale_copies_at_low_drain": r.AtLowDrain.StaleMessages, "inputs": inputs, "warnings": warnings,
		"cost": keys{"writes_per_row": r.WritesPerRow, "lost_broker_wait_seconds": r.Judged, "uncancellable_rows": load.Backlog},
	})
	return extended{r, more}
}

// tableJSON adds the effects of each lease for three costs of a stale message.
func tableJSON(r *advice.Report) (rows []extended) {
	for _, row := range r.Table {
		var stale []extended
		for _, share := range []float64{0.01, 0.1, 1} {
			burst := sizing.Burst{Rows: r.Load.Backlog, Drain: r.Load.Drain, Lease: time.Duration(row.Lease * float64(time.Second)), StaleShare: share}
			prediction, _ := sizing.Predict(burst) // it has accepted these values for the row
			at := predictionJSON(prediction)
			at.more["stale_share"] = share
			stale = append(stale, at)
		}
		rows = append(rows, extended{row, keys{"stale": stale, "lost_broker_wait_seconds": row.Lease}})
	}
	return rows
}

func simulationJSON(cmd *cobra.Command, f *simulateFlags, result sizing.Result) any {
	s := f.simulation
	inputs := withStaleCost(s.StaleCost, keys{
		"rows": s.Rows, "workers": s.Workers, "drain_per_second": float64(s.Workers) / s.Run.Seconds(), "service_seconds": s.Run.Seconds(),
		"cv": s.CV, "arrivals_per_second": s.Arrivals, "lease_seconds": s.Lease.Seconds(), "relays": s.Relays,
		"poll_seconds": s.Poll.Seconds(), "batch_rows": s.Batch, "send_seconds": s.Send.Seconds(),
	})
	if s.MaxWait > 0 {
		inputs["target_seconds"] = s.MaxWait.Seconds()
	}
	if s.DueAt != nil {
		inputs["rows"], inputs["replayed_rows"] = len(s.DueAt), len(s.DueAt)
	}
	for _, fault := range s.Faults {
		maps.Copy(inputs, keys{
			"fault_at_seconds": fault.At.Seconds(), "fault_for_seconds": fault.For.Seconds(), "fault_share": fault.Share, "slowdown": max(1, fault.Slowdown),
		})
	}
	more := keys{
		"scenario": f.scenario, "window": "auto", "stale_copies": result.StaleMessages, "converges": result.End == sizing.EndSettled,
		"inputs": inputKeys(cmd, "default", inputs), "warnings": []string{},
	}
	if s.NoWindow {
		more["window"] = "off"
	}
	if result.End != sizing.EndSettled {
		more["stopped"], more["warnings"] = result.End, []string{"not all rows were settled"}
	}
	if result.Predicted != nil {
		more["predicted"] = predictionJSON(*result.Predicted)
	}
	return extended{result, more}
}
