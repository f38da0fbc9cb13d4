# shellcheck shell=bash
# Sourced by `serve`: configures MariaDB as the only node of a Galera cluster.
cp "$("$here/fetch" galera)/libgalera_smm.so" "$dir"
service=mariadb
arguments=(--wsrep-on --wsrep-provider=/srv/libgalera_smm.so --wsrep-cluster-address=gcomm:// --binlog-format=ROW
    --innodb-autoinc-lock-mode=2 --wsrep-node-address="127.0.0.1:${ports[1]}"
    --wsrep-provider-options="gmcast.listen_addr=tcp://127.0.0.1:${ports[1]};gcache.size=16M" "${arguments[@]}")
# shellcheck source=/dev/null
. "$here/servers/mysql.sh"
