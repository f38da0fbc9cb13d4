# shellcheck shell=bash
# Sourced by `serve`: configures RabbitMQ. The node name is part of the data, so every single broker is named
# rabbit@localhost. Several brokers can run at once because Erlang's port mapper (epmd) is disabled: a node is then found
# by its port alone, and no epmd process is left behind when the broker is killed.
#
# A node of a cluster has the arguments PORT ADDRESS, and is named rabbit@ADDRESS. All nodes reach each other at the same
# PORT, so each has its own loopback ADDRESS. It starts alone, until `rabbitmqctl join_cluster`. Clients connect to 127.0.0.1.
root=$("$here/fetch" trixie)
mkdir -p "$dir/data" "$dir/logs"
account=chatsystem:development
addresses=("STACK_RABBITMQ_URL=amqp://$account@127.0.0.1:${ports[0]}"
    "STACK_RABBITMQ_MANAGEMENT_URL=http://$account@127.0.0.1:${ports[1]}"
    "STACK_RABBITMQ_TLS_URL=amqps://$account@127.0.0.1:${ports[3]}")
# The management API updates queue lengths every second instead of every five. The write-ahead log is small (64 MB),
# because RabbitMQ also keeps its contents in memory.
cat > "$dir/rabbitmq.conf" << CONF
listeners.tcp.1 = 127.0.0.1:${ports[0]}
listeners.ssl.1 = 127.0.0.1:${ports[3]}
ssl_options.cacertfile = /srv/tls/ca.pem
ssl_options.certfile = /srv/tls/server.pem
ssl_options.keyfile = /srv/tls/server.key
ssl_options.verify = verify_none
management.tcp.ip = 127.0.0.1
management.tcp.port = ${ports[1]}
default_user = ${account%:*}
default_pass = ${account#*:}
default_user_tags.administrator = true
log.console = true
log.file = false
collect_statistics_interval = 1000
raft.wal_max_size_bytes = 67108864
CONF
echo '[{rabbit, [{quorum_tick_interval, 1000}]}].' > "$dir/advanced.config"
echo '[rabbitmq_management].' > "$dir/enabled_plugins"

node=rabbit@localhost interface=127.0.0.1 erlang_port=${ports[2]} long_names=false name_option=-sname
if [ ${#arguments[@]} -gt 0 ]; then
    erlang_port=${arguments[0]} interface=${arguments[1]}
    node=rabbit@$interface long_names=true name_option=-name arguments=()
    echo 'cluster_partition_handling = pause_minority' >> "$dir/rabbitmq.conf"
    (umask 077 && echo development > "$dir/.erlang.cookie")
fi
# `client` passes these variables to rabbitmqctl, which connects to the broker's Erlang port and opens no port itself.
cat > "$dir/ctl_environment" << ENVIRONMENT
export RABBITMQ_NODENAME=$node RABBITMQ_USE_LONGNAME=$long_names
export RABBITMQ_CTL_ERL_ARGS='-start_epmd false -erl_epmd_port $erlang_port -dist_listen false'
ENVIRONMENT

export RABBITMQ_NODENAME=$node RABBITMQ_USE_LONGNAME=$long_names
export HOME=/srv RABBITMQ_MNESIA_BASE=/srv/data RABBITMQ_LOG_BASE=/srv/logs
export RABBITMQ_CONFIG_FILE=/srv/rabbitmq.conf RABBITMQ_ADVANCED_CONFIG_FILE=/srv/advanced.config
export RABBITMQ_LOG=-color RABBITMQ_ENABLED_PLUGINS_FILE=/srv/enabled_plugins RABBITMQ_CONF_ENV_FILE=/dev/null
# With RABBITMQ_ALLOW_INPUT, the script rabbitmq-server replaces itself with the Erlang VM instead of waiting for it, so
# the process id stays the same. -noinput then disables input again. Because the node gets its name here, it would ignore
# net_ticktime in rabbitmq.conf: the seconds after which it gives up a silent node.
export RABBITMQ_ALLOW_INPUT=1
export RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS="-noinput $name_option $node -start_epmd false
    -erl_epmd_port $erlang_port -kernel inet_dist_use_interface {${interface//./,}} -kernel net_ticktime 10"
# Every minute, the broker runs a second Erlang VM to make sure that epmd is running. Without -start_epmd false, this VM
# would start an epmd process, which would outlive the broker.
export ERL_ZFLAGS="-start_epmd false" ERL_CRASH_DUMP_SECONDS=0
# Erlang often yields its processor, so beside busy processes it starts six times slower. After setsid it has a share of the
# processors, and yields only to itself: see "The autogroup feature" in sched(7).
command=(${END_WITH_PARENT:+setsid} "$here/inside" "$root" "$dir" /usr/lib/rabbitmq/bin/rabbitmq-server)
