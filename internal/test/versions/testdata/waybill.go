package main

// old-program.sh adds this file to the program in old/.
import (
	_ "github.com/waybill-go/waybill/backend/amqp"
	_ "github.com/waybill-go/waybill/backend/asynq"
	_ "github.com/waybill-go/waybill/backend/river"
	_ "github.com/waybill-go/waybill/bridge"
	_ "github.com/waybill-go/waybill/metrics"
	_ "github.com/waybill-go/waybill/store/postgres"
)
