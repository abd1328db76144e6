package stored

// EndpointError begins the error of a delivery if a customer's endpoint is at fault. Package webhooks writes it,
// and package ops reads it.
const EndpointError = "customer's endpoint: "

// NotSent ends the error of a delivery that package webhooks has cancelled without a request. A retry of the endpoint's
// deliveries includes it, unless an operator has dismissed it.
const NotSent = "not sent: " + Disabled

const Disabled = "the endpoint is deleted or disabled"
