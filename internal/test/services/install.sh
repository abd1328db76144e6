# Functions that install Debian packages. Sourced by services.sh.

# postgres_bin prints the directory of the newest server programs, if any.
postgres_bin() {
	local dir newest=
	for dir in /usr/lib/postgresql/[1-9][0-9]/bin; do
		[ ! -x "$dir/initdb" ] || newest=$dir
	done
	if [ -n "$newest" ]; then
		echo "$newest"
	elif dir=$(command -v postgres); then
		dirname "$dir"
	fi
}

has_postgres() { [ -n "$(postgres_bin)" ]; }

has_redis() { redis-server --version >/dev/null 2>&1; }

has_rabbitmq() { [ -x "$rabbitmq_bin" ]; }

# rabbitmq_bin is the server itself. Debian's wrapper in sbin needs its own user and
# settings.
rabbitmq_bin=/usr/lib/rabbitmq/bin/rabbitmq-server

# mariadb_bin prints the server program, if any.
mariadb_bin() { PATH=$PATH:/usr/sbin command -v mariadbd; }

has_mariadb() { { mariadb_bin && command -v mariadb && command -v mariadb-install-db; } >/dev/null; }

has_compiler() { { command -v "${CC:-gcc}" && [ -e /usr/include/stdlib.h ]; } >/dev/null; }

has_chromium() { command -v "${WAYBILL_TEST_CHROMIUM:-chromium-headless-shell}" || command -v chromium || command -v google-chrome; } >/dev/null

# install_spin installs only Spin, which checks docs/protocol.
install_spin() {
	local want=()
	command -v spin >/dev/null || want+=(spin)
	has_compiler || want+=(gcc libc6-dev)
	require "${want[@]}"
}

# install_drivers installs what only the soak tests of the manual need. It unpacks the packages of Node's pg instead
# of installing them, because they conflict with a Node that is not Debian's.
install_drivers() {
	local want=() module dir=$state/node
	for module in django sqlalchemy alembic psycopg2 MySQLdb; do
		/usr/bin/python3 -c "import $module" 2>/dev/null || want+=("python3-${module,,}")
	done
	command -v node >/dev/null || want+=(nodejs)
	command -v npm >/dev/null || want+=(npm)
	command -v openssl >/dev/null || want+=(openssl)
	require "${want[@]}"
	if [ ! -d "$dir" ]; then
		rm -rf "$dir.new"
		mkdir "$dir.new"
		(cd "$dir.new" && apt-get -q download node-pg node-split2 node-xtend) >&2 ||
			die "cannot download node-pg: run 'apt-get update' as root"
		for module in "$dir.new"/*.deb; do dpkg -x "$module" "$dir.new"; done
		mv "$dir.new" "$dir"
	fi
	if [ ! -d "$dir/node_modules/mysql2" ]; then # Debian has no package of it
		npm install --silent --ignore-scripts --prefix "$dir" mysql2@3 >&2 || die "cannot install mysql2 with npm"
	fi
	echo "$dir/usr/share/nodejs:$dir/node_modules"
}

can_install() { [ "$(id -u)" -eq 0 ] && command -v apt-get >/dev/null; }

# require PACKAGE... installs the packages, or ends the script with the command for that.
require() {
	[ "$#" -gt 0 ] || return 0
	can_install || die "missing $*: run 'apt-get install $*' as root"
	apt_install "$@"
}

# install_servers SERVER... installs these servers. Tests start their own Redis in any case.
install_servers() {
	local want=
	case " ${*:-} " in *" postgres "*) has_postgres || want+=" postgresql" ;; esac
	case " ${*:-} " in *" mariadb "*) has_mariadb || want+=" mariadb-server-core mariadb-client-core" ;; esac
	has_redis || want+=" redis-server"
	case " ${*:-} " in *" rabbitmq "*) has_rabbitmq || want+=" rabbitmq-server" ;; esac
	require $want
}

# install_tools installs what only the system tests and the race detector need: the servers that single tests start,
# the C compiler, Spin, Prometheus for alerts and queries, the part of Chromium that needs no screen, mariadb-dump for
# the restores, and psql, curl, Python and NATS for the examples.
install_tools() {
	local want=()
	has_postgres || want+=(postgresql)
	has_mariadb || want+=(mariadb-server-core mariadb-client-core)
	command -v mariadb-dump >/dev/null || want+=(mariadb-client)
	command -v pgbouncer >/dev/null || [ -x /usr/sbin/pgbouncer ] || want+=(pgbouncer)
	has_compiler || want+=(gcc libc6-dev)
	command -v spin >/dev/null || want+=(spin)
	{ command -v promtool && command -v prometheus; } >/dev/null || want+=(prometheus)
	command -v curl >/dev/null || want+=(curl)
	command -v psql >/dev/null || want+=(postgresql-client)
	command -v nats-server >/dev/null || [ -x /usr/sbin/nats-server ] || want+=(nats-server)
	command -v python3 >/dev/null || want+=(python3)
	has_chromium || want+=(chromium-headless-shell)
	[ "${#want[@]}" -gt 0 ] || return 0

	if can_install; then
		apt_install "${want[@]}"
	else
		say "some tests will fail without ${want[*]}: run 'apt-get install ${want[*]}' as root"
	fi
}

# apt_install PACKAGE... installs packages without starting their servers, because those
# would listen on every address of the machine. It is a subshell, so that it has its own trap.
apt_install() (
	say "installing $*"
	local policy=/usr/sbin/policy-rc.d log
	if [ ! -e "$policy" ]; then
		printf '#!/bin/sh\nexit 101\n' >"$policy"
		chmod 755 "$policy"
		# The name is expanded now, because it is local and the trap runs later.
		trap "rm -f $policy" EXIT
	fi
	log=$(mktemp)
	# Do not wait for the disk, because this need not survive a crash of the machine.
	local apt=(apt-get -q -y -o DPkg::Lock::Timeout=300 -o Acquire::Retries=3 -o Dpkg::Options::=--force-unsafe-io)
	local ok=yes
	{
		"${apt[@]}" update &&
			DEBIAN_FRONTEND=noninteractive "${apt[@]}" install --no-install-recommends "$@"
	} </dev/null >"$log" 2>&1 || ok=""
	[ -n "$ok" ] || die "apt-get could not install $*: $(grep -m 1 '^E:' "$log" || tail -n 1 "$log") (full output: $log)"
	rm -f "$log"
	keep_units_down "$@"
)

# keep_units_down PACKAGE... disables the units of these packages, so that they do not start
# with the machine.
keep_units_down() {
	command -v systemctl >/dev/null || return 0
	local package
	for package in "$@"; do
		case $package in
		postgresql) systemctl --quiet disable postgresql.service ;;
		pgbouncer) systemctl --quiet disable pgbouncer.service ;;
		redis-server) systemctl --quiet disable redis-server.service ;;
		nats-server) systemctl --quiet disable nats-server.service ;;
		prometheus) systemctl --quiet disable prometheus.service ;;
		rabbitmq-server) systemctl --quiet disable rabbitmq-server.service epmd.service epmd.socket ;;
		esac >/dev/null 2>&1 || true
	done
}
