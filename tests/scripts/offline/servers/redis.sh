# shellcheck shell=bash
# Sourced by `serve`: configures Redis with its default persistence, snapshots in data/dump.rdb, also written on
# SIGTERM. A process title would overwrite the environment of the process, where `stack` looks for
# CHATSYSTEM_SERVICE_DIR.
root=$("$here/fetch" trixie)
mkdir -p "$dir/data"
addresses=("STACK_REDIS_URL=redis://127.0.0.1:${ports[0]}" "STACK_REDIS_TLS_URL=rediss://127.0.0.1:${ports[1]}")
# With the argument --sentinel it is a Sentinel, which keeps its state in a configuration file.
state=()
if [[ " ${arguments[*]} " = *" --sentinel "* ]]; then
    touch "$dir/data/sentinel.conf"
    state=(/srv/data/sentinel.conf)
fi
command=("$here/inside" "$root" "$dir" redis-server "${state[@]}"
    --bind 127.0.0.1 --port "${ports[0]}" --cluster-port "${ports[2]}" --dir /srv/data
    --daemonize no --set-proc-title no --maxmemory-policy noeviction
    --tls-port "${ports[1]}" --tls-auth-clients no --tls-ca-cert-file /srv/tls/ca.pem
    --tls-cert-file /srv/tls/server.pem --tls-key-file /srv/tls/server.key)
