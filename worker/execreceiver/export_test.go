package execreceiver

var KillDelay = killDelay
