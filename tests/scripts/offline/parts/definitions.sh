# shellcheck shell=bash
# Sourced by `fetch`: the recipes of schemas and CustomResourceDefinitions, from the Go modules that contain them.

# definitions OUT MODULE PREFIX KIND...: copies the CustomResourceDefinitions PREFIX_KIND.yaml from MODULE.
definitions() {
    local directory kind
    directory=$(cd "$1" && go mod download -json "$2" | jq -r .Dir)
    for kind in "${@:4}"; do cp "$directory/$3_$kind.yaml" "$1"; done
}

make_monitoring() {
    definitions "$1" "github.com/prometheus-operator/prometheus-operator@v$(version monitoring)" \
        example/prometheus-operator-crd/monitoring.coreos.com podmonitors prometheusrules
}

make_gateway() {
    definitions "$1" "sigs.k8s.io/gateway-api@v$(version gateway)" config/crd/standard/gateway.networking.k8s.io \
        gatewayclasses gateways httproutes
}

# Converts the OpenAPI definitions of Kubernetes to strict JSON Schemas: a field that a kind does not have is an error.
# Where the API accepts a string or a number, so do the schemas. The Go module of each version is deleted afterwards,
# because it takes up a hundred megabytes.
make_schemas() {
    local release directory kind definition
    for release in $(version schemas | tr - " "); do
        mkdir -p "$1/v$release"
        say "schemas of Kubernetes $release"
        directory=$(cd "$1" && GOMODCACHE=$1/modules GOFLAGS=-modcacherw go mod download -json "k8s.io/kubernetes@v$release" | jq -r .Dir)
        jq --compact-output '.definitions | map_values(del(.. | objects | select(.description | type == "string").description)
            | if .format == "int-or-string" then {type: ["string", "integer"]}
              elif .properties and (has("additionalProperties") | not) then .additionalProperties = false
              else . end)
            | .["io.k8s.apimachinery.pkg.api.resource.Quantity"] = {type: ["string", "number"]} | {definitions: .}' \
            "$directory/api/openapi-spec/swagger.json" > "$1/v$release/definitions.json"
        # kubeconform expects file names such as deployment-apps-v1.
        jq --raw-output '.definitions | to_entries[] | {key} + (.value["x-kubernetes-group-version-kind"] | arrays | select(length == 1)[0])
            | [([.kind, (.group | split(".")[0] // empty), .version] | join("-") | ascii_downcase), .key] | @tsv' \
            "$1/v$release/definitions.json" > "$1/kinds"
        while IFS=$'\t' read -r kind definition; do
            echo "{\"\$ref\": \"definitions.json#/definitions/$definition\"}" > "$1/v$release/$kind.json"
        done < "$1/kinds"
        rm -rf --one-file-system "$1/modules" "$1/kinds"
    done
}
