package deploys

// The roles of the program.
const (
	Migrate = "migrate" // creates Waybill's tables, and ends
	API     = "api"     // fires events
	Worker  = "worker"  // runs the receivers
	Status  = "status"  // prints an ops.Report, and ends
)

// Ready is what an API or a worker prints when it has started.
const Ready = "ready"

// Accounts is the number of keys that the events have.
const Accounts = 3

// Config is the program's only argument, as JSON.
type Config struct {
	Role    string
	Store   string // postgres, mysql or sqlite
	Address string
	Process int // its number in the scenario
	Release
}

// Release is what one version of a program declares.
type Release struct {
	Events    []string   `json:",omitempty"` // that it fires
	Allowed   []string   `json:",omitempty"` // for AllowUnmatched
	Receivers []Receiver `json:",omitempty"`
	Removed   []string   `json:",omitempty"` // for Remove
}

// Receiver does a job for each event of one name.
type Receiver struct {
	Job     int
	Name    string
	Former  []string `json:",omitempty"` // for Rename
	Event   string
	Lane    string
	Ordered bool `json:",omitempty"`
}
