# Functions for the four servers. Sourced by services.sh. The files of a server are in
# $state/NAME. If this script runs as root, the server runs as the user of its Debian package.

# PostgreSQL -----------------------------------------------------------------

postgres_url() { echo "postgres://waybill:$secret@127.0.0.1:$(port_of postgres)/postgres?sslmode=disable"; }

postgres_runs() { alive "$state/postgres/data/postmaster.pid" postgres; }

postgres_answers() { postgres_sql -c 'SELECT 1' 2>/dev/null; }

postgres_sql() {
	local port
	port=$(port_of postgres) || return 1
	PGPASSWORD=$secret PGCONNECT_TIMEOUT=10 "$(postgres_bin)/psql" -X -h 127.0.0.1 -p "$port" \
		-U waybill -d postgres -v ON_ERROR_STOP=1 "$@" >/dev/null
}

postgres_start() {
	local dir=$state/postgres bin port version locale=C.UTF-8
	local data=$dir/data
	bin=$(postgres_bin)
	mkdir -p "$dir"
	postgres_stop
	# Without fsync, a crash of the machine can damage the data. A clean stop removes this file.
	[ ! -e "$data/postmaster.pid" ] || rm -rf "$data"
	version=$("$bin/postgres" --version | sed -E 's/[^0-9]*([0-9]+).*/\1/')
	[ "$(cat "$data/PG_VERSION" 2>/dev/null)" = "$version" ] || rm -rf "$data"
	port=$(pick postgres 432) || return 1
	if [ ! -d "$data" ]; then
		[ "$(uname)" != Darwin ] || locale=C # older versions of macOS don't have C.UTF-8
		(umask 077 && echo "$secret" >"$dir/password")
		give postgres "$dir"
		as postgres "$bin/initdb" -D "$data" -U waybill -A scram-sha-256 --pwfile="$dir/password" \
			-E UTF8 --locale="$locale" -N >"$dir/log" 2>&1 || return 1
	fi
	# These settings allow many tests at the same time.
	# A server that starts deletes all temporary tables in its tmpdir, so it must not share that folder.
	cat >"$data/postgresql.conf" <<-CONF
		listen_addresses = '127.0.0.1'
		port = $port
		unix_socket_directories = ''
		max_connections = 1000
		shared_buffers = 256MB
		max_wal_size = 2GB
		checkpoint_timeout = 15min
		log_line_prefix = '%m [%p] %d '
	CONF
	give postgres "$dir"
	as postgres "$bin/pg_ctl" -D "$data" -l "$dir/log" -w -t 120 start </dev/null >/dev/null 2>&1 9>&- &&
		postgres_answers
}

# postgres_fsync on|off changes the running server. With fsync, each DROP DATABASE waits until
# the files of all other tests are on the disk, and delays their commits.
postgres_fsync() { postgres_sql -c "ALTER SYSTEM SET fsync = $1" -c 'SELECT pg_reload_conf()'; }

postgres_cpu() {
	{ [ -d /proc/self ] && postgres_runs; } || { echo 0; return; }
	awk -v ticks="$(getconf CLK_TCK)" '{ print int(($16 + $17) / ticks) }' "/proc/$(head -n 1 "$state/postgres/data/postmaster.pid")/stat"
}

# INT is a fast stop. TERM would wait for all clients.
postgres_stop() { end "$state/postgres/data/postmaster.pid" postgres INT; }

# MariaDB --------------------------------------------------------------------

mariadb_url() { echo "mysql://waybill:$secret@127.0.0.1:$(port_of mariadb)/waybill"; }

mariadb_runs() { alive "$state/mariadb/pid" mariadbd; }

mariadb_answers() { mariadb_sql 'SELECT 1' 2>/dev/null; }

mariadb_sql() {
	local port
	port=$(port_of mariadb) || return 1
	MYSQL_PWD=$secret mariadb --no-defaults --connect-timeout=10 -h 127.0.0.1 -P "$port" -u waybill -e "$1" >/dev/null
}

# The packages create no user, so under root the server runs as nobody. It begins without data at each start.
mariadb_start() {
	local dir=$state/mariadb port user=
	mkdir -p "$dir"
	mariadb_stop
	rm -rf "$dir/data"
	port=$(pick mariadb 306) || return 1
	# Snapshot isolation is the default from 11.6.2 on. The other settings allow many tests at the same time.
	cat >"$dir/my.cnf" <<-CONF
		[mariadbd]
		datadir = $dir/data
		tmpdir = $dir
		bind_address = 127.0.0.1
		port = $port
		socket = $dir/socket
		pid_file = $dir/pid
		skip_name_resolve
		loose_innodb_snapshot_isolation = ON
		max_connections = 2000
		innodb_buffer_pool_size = 256M
	CONF
	(umask 077 && cat >"$dir/init.sql") <<-SQL
		CREATE DATABASE waybill;
		CREATE USER waybill@'127.0.0.1' IDENTIFIED BY '$secret';
		GRANT ALL ON *.* TO waybill@'127.0.0.1' WITH GRANT OPTION;
	SQL
	if other nobody; then
		user=--user=nobody
		chown -R nobody "$dir"
	fi
	mariadb-install-db --defaults-file="$dir/my.cnf" $user --skip-test-db >>"$dir/log" 2>&1 || return 1
	detach "$(mariadb_bin)" --defaults-file="$dir/my.cnf" $user --init-file="$dir/init.sql" >>"$dir/log" 2>&1
	await 120 mariadb_answers_or_has_ended $! && mariadb_answers
}

mariadb_answers_or_has_ended() { mariadb_answers || ! kill -0 "$1" 2>/dev/null; }

# mariadb_fsync on|off changes the running server.
mariadb_fsync() {
	case $1 in
	on) mariadb_sql 'SET GLOBAL innodb_flush_log_at_trx_commit = 1, sync_frm = 1, innodb_file_per_table = 1' ;;
	*) mariadb_sql 'SET GLOBAL innodb_flush_log_at_trx_commit = 0, sync_frm = 0, innodb_file_per_table = 0' ;;
	esac
}

mariadb_stop() { end "$state/mariadb/pid" mariadbd TERM; }

# Redis ----------------------------------------------------------------------

redis_url() { echo "redis://default:$secret@127.0.0.1:$(port_of redis)/0"; }

redis_runs() { alive "$state/redis/pid" redis-server; }

# This doesn't use redis-cli, which would wait forever for a server that hangs.
redis_answers() (
	port=$(port_of redis) && exec 3<>"/dev/tcp/127.0.0.1/$port" || exit 1
	printf 'AUTH %s\r\n' "$secret" >&3
	read -r -t 2 answer <&3 && [[ $answer == +OK* ]]
) 2>/dev/null

redis_start() {
	local dir=$state/redis port
	mkdir -p "$dir"
	redis_stop
	port=$(pick redis 379) || return 1
	(umask 077 && cat >"$dir/redis.conf") <<-CONF
		bind 127.0.0.1
		port $port
		requirepass $secret
		dir $dir
		pidfile $dir/pid
		logfile $dir/log
		daemonize yes
		save ""
		appendonly no
		maxmemory-policy noeviction
		maxclients 4000
	CONF
	: >>"$dir/log"
	give redis "$dir"
	as redis redis-server "$dir/redis.conf" </dev/null >>"$dir/log" 2>&1 9>&- || return 1
	await 20 redis_answers
}

redis_stop() { end "$state/redis/pid" redis-server TERM; }

# RabbitMQ -------------------------------------------------------------------

# The management interface uses this port + 10000, the node + 1 and its port mapper + 2.
rabbitmq_url() { echo "amqp://waybill:$secret@127.0.0.1:$(port_of rabbitmq)/"; }

rabbitmq_runs() { alive "$state/rabbitmq/pid" beam.smp; }

# The AMQP listener opens last. The management interface shows whether the server is ours.
rabbitmq_answers() {
	local port
	port=$(port_of rabbitmq) || return 1
	taken "$port" && rabbitmq_whoami "$port"
}

rabbitmq_whoami() {
	local line
	{
		exec 3<>"/dev/tcp/127.0.0.1/$(($1 + 10000))"
		printf 'GET /api/whoami HTTP/1.0\r\nAuthorization: Basic %s\r\n\r\n' \
			"$(printf 'waybill:%s' "$secret" | base64)" >&3
		read -r -t 5 line <&3
		exec 3>&-
	} 2>/dev/null || return 1
	[[ $line == *" 200 "* ]]
}

rabbitmq_start() {
	local dir=$state/rabbitmq port
	mkdir -p "$dir"
	rabbitmq_stop
	port=$(pick rabbitmq 672) || return 1
	(umask 077 && cat >"$dir/rabbitmq.conf") <<-CONF
		listeners.tcp.1 = 127.0.0.1:$port
		management.tcp.ip = 127.0.0.1
		management.tcp.port = $((port + 10000))
		default_user = waybill
		default_pass = $secret
		disk_free_limit.absolute = 50MB
		log.file.level = warning
	CONF
	echo '[rabbitmq_management].' >"$dir/enabled_plugins"
	give rabbitmq "$dir"
	# Without sbwt the schedulers do not keep a core busy. Debian's rabbitmq-env.conf is
	# not read.
	as rabbitmq env -i PATH="$PATH" HOME="$dir" LANG=C.UTF-8 \
		RABBITMQ_CONF_ENV_FILE=/dev/null \
		RABBITMQ_NODENAME=waybill@localhost \
		RABBITMQ_CONFIG_FILE="$dir/rabbitmq.conf" \
		RABBITMQ_ENABLED_PLUGINS_FILE="$dir/enabled_plugins" \
		RABBITMQ_MNESIA_BASE="$dir/mnesia" \
		RABBITMQ_LOG_BASE="$dir" \
		RABBITMQ_GENERATED_CONFIG_DIR="$dir/config" \
		RABBITMQ_PID_FILE="$dir/pid" \
		RABBITMQ_DIST_PORT=$((port + 1)) \
		ERL_EPMD_ADDRESS=127.0.0.1 ERL_EPMD_PORT=$((port + 2)) \
		RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS="-kernel inet_dist_use_interface {127,0,0,1} +sbwt none +sbwtdcpu none +sbwtdio none" \
		setsid nohup "$rabbitmq_bin" </dev/null >"$dir/log" 2>&1 9>&- &
	await 120 rabbitmq_answers
}

rabbitmq_stop() {
	local port
	end "$state/rabbitmq/pid" beam.smp TERM
	# epmd does not end by itself, and it cannot end before the last node.
	if port=$(port_of rabbitmq) && taken $((port + 2)); then
		ERL_EPMD_PORT=$((port + 2)) epmd -kill >/dev/null 2>&1 || true
	fi
}
