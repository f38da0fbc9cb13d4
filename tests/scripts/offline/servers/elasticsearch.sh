# shellcheck shell=bash
# Sourced by `serve`: configures one Elasticsearch node. By default it starts quickly, with a heap of 512 MB and without
# Java's optimizing compiler. For a node under load, pass `-Xms1g -Xmx1g -XX:TieredStopAtLevel=4`.
home=$("$here/fetch" elasticsearch)
addresses=("STACK_ELASTICSEARCH_URL=http://127.0.0.1:${ports[0]}")
mkdir -p "$dir/config" "$dir/data" "$dir/logs"
cat > "$dir/config/elasticsearch.yml" << YML
cluster.name: search
node.name: search-0
discovery.type: single-node
network.host: 127.0.0.1
http.port: ${ports[0]}
transport.port: ${ports[1]}
cluster.routing.allocation.disk.threshold_enabled: false
YML
cp "$here/servers/log4j2.properties" "$dir/config/"
# Java's options must precede the name of the class, so they are inserted here instead of being appended by `serve`.
command=(java -Xms512m -Xmx512m -XX:TieredStopAtLevel=1 -XX:-UsePerfData
    -Djava.io.tmpdir="$dir/tmp" "${arguments[@]}"
    --module-path "$home/lib" --add-modules=ALL-MODULE-PATH -cp "$home/classes" SearchNode "$home" "$dir")
arguments=()
