# All relays, workers and applications that fire events need this file. Restart them after
# a change. A restart loses no delivery.

# Give each application that shares the database a name of its own.
service: shop

receivers:
  - key: crm.notify
    event: order.placed
    http: https://crm.example/hooks

  - key: mail.receipt
    event: order.placed
    lane: mail
    lease: 60s
    http: https://mail.example/send

  # A command gets the payload on standard input. Exit status 0 means success. The image
  # of the Dockerfile has no programs: build your own image from it.
  #
  # - key: stock.export
  #   event: stock.counted
  #   exec: [/usr/local/bin/export-stock, --format, csv]
