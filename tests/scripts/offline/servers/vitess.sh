# shellcheck shell=bash
# Sourced by `serve`: configures Vitess with the keyspace `chat` on two shards, which are two databases of one MySQL. That ends
# with vtcombo. Both refuse to run as root, so they run in a user namespace, where root has another user id.
installed=$("$here/fetch" vitess)
as_user=(unshare --map-user=1000 --map-group=1000)
mysqld=("${as_user[@]}" "$installed/mysql/bin/mysqld" --no-defaults --datadir="$dir/data" --tmpdir="$dir/tmp" --socket="$dir/mysql.sock"
    --skip-networking --mysqlx=OFF --server-id=1 --gtid-mode=ON --enforce-gtid-consistency --max-connections=500)
[ -e "$dir/data" ] || "${mysqld[@]}" --initialize-insecure >> "$dir/log" 2>&1
CHATSYSTEM_SERVICE_DIR=$dir setpriv --pdeathsig KILL "${mysqld[@]}" < /dev/null >> "$dir/log" 2>&1 &
until "$installed/mysql/bin/mysql" --no-defaults --socket="$dir/mysql.sock" --user=root \
    --execute 'CREATE DATABASE IF NOT EXISTS `vt_chat_-80`; CREATE DATABASE IF NOT EXISTS `vt_chat_80-`' 2> /dev/null; do
    kill -0 $! && sleep 0.1
done
mkdir -p "$dir/schema/chat"
cp "$here/../../../migrations/vschema.json" "$dir/schema/chat"
addresses=("STACK_MYSQL_URL=mysql://root@127.0.0.1:${ports[0]}/chat" "STACK_VITESS_STATUS_URL=http://127.0.0.1:${ports[1]}")
export VTDATAROOT=$dir
command=("${as_user[@]}" "$installed/vtcombo" --schema-dir="$dir/schema"
    --json-topo='{"cells": ["test"], "keyspaces": [{"name": "chat", "shards": [{"name": "-80"}, {"name": "80-"}], "replica_count": 1}]}'
    --db-socket="$dir/mysql.sock" --db-{app,dba,allprivs,filtered,repl}-user=root --db-charset=utf8mb4
    --mysql-server-bind-address=127.0.0.1 --mysql-server-port="${ports[0]}" --mysql-auth-server-impl=none
    --bind-address=127.0.0.1 --port="${ports[1]}" --queryserver-config-transaction-cap=100
    --queryserver-config-max-result-size=100000)
