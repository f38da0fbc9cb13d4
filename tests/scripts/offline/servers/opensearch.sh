# shellcheck shell=bash
# Sourced by `serve`: configures one OpenSearch node, with the settings of Elasticsearch. OpenSearch refuses to run as root,
# so it runs in a user namespace, where root has another user id.
installed=$("$here/fetch" opensearch)/installed
home=$installed/libexec/opensearch
addresses=("STACK_ELASTICSEARCH_URL=http://127.0.0.1:${ports[0]}")
mkdir -p "$dir/config" "$dir/data" "$dir/logs"
cat > "$dir/config/opensearch.yml" << YML
discovery.type: single-node
network.host: 127.0.0.1
http.port: ${ports[0]}
transport.port: ${ports[1]}
path.data: $dir/data
path.logs: $dir/logs
cluster.routing.allocation.disk.threshold_enabled: false
YML
cp "$here/servers/log4j2.properties" "$dir/config/"
printf '%s\n' -Xms512m -Xmx512m -XX:TieredStopAtLevel=1 -XX:-UsePerfData "-Djava.io.tmpdir=$dir/tmp" \
    "-javaagent:$home/agent/opensearch-agent.jar" > "$dir/config/jvm.options"
export OPENSEARCH_JAVA_HOME=$installed/lib/jvm OPENSEARCH_PATH_CONF=$dir/config OPENSEARCH_TMPDIR=$dir/tmp
command=(unshare --map-user=1000 --map-group=1000 "$home/bin/opensearch")
