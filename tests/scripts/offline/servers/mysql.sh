# shellcheck shell=bash
# Sourced by `serve`: configures MySQL or MariaDB, small, as durable as in production, and without a binary log.
if [ "$service" = mysql ]; then
    root=$("$here/fetch" sid) program=mysqld
    arguments=(--mysqlx=OFF --disable-log-bin "${arguments[@]}")
else
    root=$("$here/fetch" trixie) program=mariadbd
fi
if [ ! -e "$dir/data" ]; then
    rm -rf "$dir/data.new"
    cp -r --reflink=auto "$root/template/data" "$dir/data.new"
    mv "$dir/data.new" "$dir/data"
fi
url=mysql://root:development@127.0.0.1:${ports[0]}
addresses=("STACK_${service^^}_URL=$url" "STACK_${service^^}_TLS_URL=$url")
command=("$here/inside" "$root" "$dir" "$program" --no-defaults --user=root
    --datadir=/srv/data --tmpdir=/tmp --socket=/srv/mysql.sock --pid-file=/srv/mysqld.pid --secure-file-priv=
    --bind-address=127.0.0.1 --port="${ports[0]}" --skip-name-resolve --max-connections=500
    --ssl-ca=/srv/tls/ca.pem --ssl-cert=/srv/tls/server.pem --ssl-key=/srv/tls/server.key
    --innodb-flush-log-at-trx-commit=1 --innodb-buffer-pool-size=256M)
