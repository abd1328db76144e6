# The receivers and schedules that the command lines of the last release's manual name. Write this file the way that
# release reads it, because the test applies the upgrade steps to it.
service: shop
receivers:
  - {key: mail.receipt, event: order.placed, lane: mail, max_attempts: 1, exec: ['false']}
  - {key: mail.reminder, event: other, exec: ['true']}
  - {key: mail.newsletter, event: other, exec: ['true']}
  - {key: crm.notify, event: other, exec: ['true']}
  - {key: crm.sync, event: other, exec: ['true']}
  - {key: audit.log, event: other, exec: ['true']}
  - {key: inbox.orders, event: other, exec: ['true']}
  - {key: pdf.render, event: other, exec: ['true']}
  - {key: search.index, event: other, exec: ['true']}
  - {key: webhooks, event: other, exec: ['true'], flow: {by: id, ordered: true}}
  - {key: NAME, event: other, exec: ['true']}
schedules:
  - {name: report.daily, every: 36500d, event: other, payload: {id: 1}}
