package stored

// EndpointError begins the error of a delivery if a customer's endpoint is at fault. Package webhooks writes it,
// and package ops reads it.
const EndpointError = "customer's endpoint: "

// NotSent is in the error of a webhook that has failed because its endpoint is disabled. That is nobody's fault, so the
// status doesn't report it, and the prune doesn't keep it. It is a failure so that a retry finds it without a search.
const NotSent = "not sent, because the endpoint is deleted or disabled"
