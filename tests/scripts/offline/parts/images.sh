# shellcheck shell=bash
# Sourced by `fetch`: the recipes of images, which are made without a registry.

# The nodes are built from the same Debian directory, because they run containers, too.
make_engine() {
    debian "$1" bookworm apt docker.io tini systemd systemd-sysv dbus containerd runc containernetworking-plugins conntrack iptables \
        nftables iproute2 ethtool util-linux mount kmod libseccomp2 ca-certificates curl jq procps hostname socat ebtables
    # engine/start needs these directories and cannot create them itself, because it mounts $1 read-only.
    mkdir -p "$1/lib/modules" "$1/etc/docker" "$1/var/lib/docker"
    echo 'nameserver 172.31.254.53' > "$1/etc/resolv.conf"
}

make_node() {
    debian "$1/nettools" bookworm extract iptables nftables iproute2 conntrack libgcc-s1 libc6 busybox-static ca-certificates
    "$here/node/build" "$1"
}

make_backends() {
    "$here/install-missing" jlink:default-jdk-headless
    mkdir "$1/work"
    debian "$1/work/curl" trixie extract curl
    "$here/backends/build" "$1"
}

# A small ingress controller of our own, because building Traefik takes six minutes.
make_ingress() {
    program "$1/layer/controller" ./ingress ''
    "$here/archive" "$1/controller.tar" localhost/ingress:2 '{"User": "65532:65532", "Entrypoint": ["/controller"]}' "$1/layer"
    rm -r "$1/layer"
}

# Kubernetes is the only service discovery that is compiled in. Debian's Prometheus lacks it and cannot be used here.
make_prometheus() {
    local module=github.com/prometheus/prometheus release
    release=$(version prometheus)
    GOFLAGS="${GOFLAGS:-} -tags=remove_all_sd,enable_kubernetes_sd" program "$1/layer/bin/prometheus" "$module/cmd/prometheus" \
        "-X github.com/prometheus/common/version.Version=$release" "${with_client[@]}"
    "$here/archive" "$1/prometheus.tar" "docker.io/prom/prometheus:v$release" '{"User": "65534:65534", "Entrypoint": ["/bin/prometheus"]}' "$1/layer"
    rm -r "$1/layer"
}

make_metrics() {
    local module=sigs.k8s.io/metrics-server release
    release=v$(version metrics)
    program "$1/layer/metrics-server" "$module/cmd/metrics-server" "-X $module/pkg/version.gitVersion=$release" "${with_client[@]}"
    "$here/archive" "$1/metrics-server.tar" "registry.k8s.io/metrics-server/metrics-server:$release" \
        '{"User": "65534:65534", "Entrypoint": ["/metrics-server"]}' "$1/layer"
    rm -r "$1/layer"
}
