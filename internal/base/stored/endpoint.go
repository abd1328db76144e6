package stored

// EndpointError begins the error of a delivery if a customer's endpoint is at fault. Package webhooks writes it,
// and package ops reads it.
const EndpointError = "customer's endpoint: "
