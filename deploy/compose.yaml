# Waybill with PostgreSQL and Redis, to try it:
#
#   docker compose -f deploy/compose.yaml up --build
#   docker compose -f deploy/compose.yaml run --rm bridge fire order.placed --payload '{"id": 1}'
#   docker compose -f deploy/compose.yaml run --rm bridge status
#
# Your receivers are in receivers.yaml in this folder. For production, change the password
# and back up the database.

name: waybill

x-waybill: &waybill
  image: waybill
  pull_policy: never # the service migrate builds it
  volumes:
    - ./receivers.yaml:/etc/waybill/receivers.yaml:ro
  environment:
    WAYBILL_STORE: postgres://app:app@postgres:5432/app
    WAYBILL_BACKEND: redis://redis:6379/0
    WAYBILL_RECEIVERS: /etc/waybill/receivers.yaml
  read_only: true
  tmpfs: [/tmp] # for the commands of receivers
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

services:
  postgres:
    image: postgres:17
    environment:
      POSTGRES_USER: app
      POSTGRES_PASSWORD: app
      POSTGRES_DB: app
    volumes: [postgres:/var/lib/postgresql/data]
    healthcheck:
      # The image first runs a temporary server with only a socket. Without a host, that one would count.
      test: [CMD, pg_isready, --host, 127.0.0.1, --username, app]
      interval: 2s
      retries: 30
    restart: unless-stopped

  redis:
    image: redis:7
    # Redis must not delete messages when its memory is full.
    command: [redis-server, --maxmemory-policy, noeviction]
    healthcheck:
      test: [CMD, redis-cli, ping]
      interval: 2s
      retries: 30
    restart: unless-stopped

  migrate:
    <<: *waybill
    build: {context: .., dockerfile: deploy/Dockerfile}
    command: [bridge, migrate]
    depends_on:
      postgres: {condition: service_healthy}

  # Relays and a worker in one process. More replicas share the work.
  run:
    <<: *waybill
    command: [bridge, run, --quarantine, --drain, 60s, --admin, "127.0.0.1:9090"]
    depends_on:
      migrate: {condition: service_completed_successfully}
      redis: {condition: service_healthy}
    healthcheck:
      test: [CMD, bridge, health, --admin, "127.0.0.1:9090"]
      interval: 20s
      timeout: 6s
    stop_grace_period: 70s # the drain and 10 seconds
    restart: unless-stopped

  # For commands: docker compose run --rm bridge status
  bridge:
    <<: *waybill
    entrypoint: [bridge]
    profiles: [commands]

volumes:
  postgres:
