#!/usr/bin/env bash
# Fills the stores with the code of an old commit, and dumps them into the folder of its format.
# The files after the commit are the program. It needs the servers of `make services`, pg_dump and sqlite3.
#
#   ./record.sh format1 e0858d5 format1/main.go
#   ./record.sh format2 95ea729 format2/main.go
#   ./record.sh format3 45e7bb2 format2/main.go format3/outboxes.go
#   ./record.sh format4 6de434f format2/main.go format3/outboxes.go format4/flows.go
#   ./record.sh format5 e2954b6 format2/main.go format5/subscriptions.go
#   ./record.sh format5-2994695 2994695 format2/main.go format5-2994695/services.go
#   ./record.sh format6 b28ece3 format2/main.go format6/due.go
#   ./record.sh format6-a690c3e7 a690c3e7 format2/main.go format6/due.go format6-a690c3e7/marked.go
#   ./record.sh format7 ef0b0bdf format2/main.go format7/pruned.go
#   ./record.sh format7-432d472f 432d472f format2/main.go format7-432d472f/parcels.go
#   ./record.sh format8 73bd5ca2 format2/main.go format7-432d472f/parcels.go format8/nested.go
#   ./record.sh format9 cfb68188 format2/main.go format9/outcomes.go
#   ./record.sh format10 ff3a025f format2/main.go format10/keys.go
#   ./record.sh format11 8632ceaf format11/main.go format11/declarations.go
#   ./record.sh format12 2528e812 format11/main.go format12/marks.go
#
# With format2/mysql.go, it records only MySQL, and needs the client mariadb.
#
#   ./record.sh format2 25791ac9 format2/main.go format2/mysql.go format3/outboxes.go format7/pruned.go
#   ./record.sh format7-432d472f 432d472f format2/main.go format2/mysql.go format7-432d472f/parcels.go
#   ./record.sh format8 73bd5ca2 format2/main.go format2/mysql.go format7-432d472f/parcels.go format8/nested.go
#   ./record.sh format9 cfb68188 format2/main.go format2/mysql.go format9/outcomes.go
#   ./record.sh format10 ff3a025f format2/main.go format2/mysql.go format10/keys.go
#   ./record.sh format11 8632ceaf format11/main.go format2/mysql.go format11/declarations.go
#   ./record.sh format12 2528e812 format11/main.go format2/mysql.go format12/marks.go
set -euo pipefail
folder=$(cd "$(dirname "${BASH_SOURCE[0]}")/$1" && pwd)
tree=$(mktemp -d)
name=waybill_record_$$
trap 'rm -rf "$tree"' EXIT

git -C "$(git -C "$folder" rev-parse --show-toplevel)" archive "$2" | tar -x -C "$tree"
mkdir "$tree/fill"
cp "${@:3}" "$tree/fill"

if [ -e "$tree/fill/mysql.go" ]; then
	IFS=:@/ read -r user password host port _ <<<"${WAYBILL_TEST_MYSQL#mysql://}"
	mysql_sql() { MYSQL_PWD=$password mariadb --no-defaults -h "$host" -P "$port" -u "$user" -e "$1"; }
	trap 'rm -rf "$tree"; mysql_sql "DROP DATABASE IF EXISTS $name"' EXIT
	mysql_sql "CREATE DATABASE $name"
	go -C "$tree" run ./fill "$user:$password@tcp($host:$port)/$name" >"$folder/mysql.sql"
	exit
fi

url=$(sed -E "s#/[^/?]*(\?|$)#/$name\1#" <<<"$WAYBILL_TEST_POSTGRES")
trap 'rm -rf "$tree"; psql -q "$WAYBILL_TEST_POSTGRES" -c "DROP DATABASE IF EXISTS $name"' EXIT
psql -q "$WAYBILL_TEST_POSTGRES" -c "CREATE DATABASE $name"
go -C "$tree" run ./fill "$url" "$tree/waybill.db"
pg_dump --inserts --no-owner "$url" | grep -vE '^(--|$|\\|SET |SELECT pg_catalog.set_config)' >"$folder/postgres.sql"
sqlite3 "$tree/waybill.db" .dump >"$folder/sqlite.sql"
