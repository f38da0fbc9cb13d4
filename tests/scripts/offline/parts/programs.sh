# shellcheck shell=bash
# Sourced by `fetch`: the recipes of programs. Those that neither Debian 13 nor conda-forge has in a usable version are built
# from their Go modules.

# Debian 13 is stable, so the versions stay the same: kind, for example, has to support cgroups v1.
make_tools() {
    local programs=(kind kubectl etcd etcdctl etcdutl prometheus promtool)
    install_mmdebstrap
    mmdebstrap --quiet --variant=extract --aptopt='Acquire::Check-Valid-Until "false"' \
        --include=kind,kubectl,etcd-server,etcd-client,prometheus,promtool trixie - \
        | tar -C "$1" --strip-components=3 -x "${programs[@]/#/./usr/bin/}"
}

# conda_install PREFIX PACKAGE=VERSION OPTION...: installs the package of conda-forge in the directory PREFIX.
conda_install() {
    local conda
    conda=$(command -v micromamba || command -v conda) || { say "install micromamba or conda, to get $2 from conda-forge"; return 1; }
    CONDA_PKGS_DIRS=$1.packages "$conda" create --quiet --yes --override-channels --channel conda-forge --prefix "$@"
    rm -rf --one-file-system "$1.packages"
}

# conda_forge OUT PACKAGE=VERSION PROGRAM...: copies these programs of the package to the directory OUT.
conda_forge() {
    local program
    conda_install "$1/conda" "$2" --no-deps
    for program in "${@:3}"; do cp "$1/conda/bin/$program" "$1"; done
    rm -rf --one-file-system "$1/conda"
}

make_helm() { conda_forge "$1" "kubernetes-helm=$(version helm)" helm; }
make_actionlint() { conda_forge "$1" "actionlint=$(version actionlint)" actionlint; }
make_crane() { conda_forge "$1" "crane=$(version crane)" crane; }

# control_plane OUT PART: copies the programs of the control plane, in the version of PART.
control_plane() { conda_forge "$1" "kubernetes-server=$(version "$2")" kube-apiserver kube-controller-manager kube-scheduler; }

make_kubernetes_oldest() { control_plane "$1" kubernetes_oldest; }
make_kubernetes_old() { control_plane "$1" kubernetes_old; }
make_kubernetes() {
    control_plane "$1" kubernetes
    conda_forge "$1" "kubernetes-node=$(version kubernetes)" kubeadm kubelet kube-proxy
}

# program OUT PACKAGE LINKER-FLAGS REQUIREMENT...: builds PACKAGE as the program OUT, in a module with these requirements.
# PACKAGE is an import path, or ./NAME for a directory of tests/scripts/offline.
program() {
    command -v go > /dev/null || { say "install Go 1.26 or later, to build ${1##*/}"; return 1; }
    mkdir -p "$1.module"
    [[ $2 != ./* ]] || cp -r "$here/$2" "$1.module"
    printf '%s\n' 'module build' 'go 1.26' 'require (' "${@:4}" ')' > "$1.module/go.mod"
    CGO_ENABLED=0 go build -C "$1.module" -mod=mod -trimpath -ldflags "-s -w $3" -o "$1" "$2"
    rm -r "$1.module"
}

# These programs contain the client of Kubernetes. They have the same requirements, so that Go chooses the same version
# of it for all of them and compiles it only once. Its server library is named because metrics-server needs the client
# of etcd in the version that belongs to it. Version 3.13.5 of Prometheus is published as module v0.313.5.
with_client=("github.com/coredns/coredns v$(version coredns)" "github.com/rancher/local-path-provisioner v$(version storage)"
    "sigs.k8s.io/metrics-server v$(version metrics)" "k8s.io/apiserver v0.37.0"
    "github.com/prometheus/prometheus v0.$(version prometheus | sed 's/\.//')")

make_coredns() { program "$1/coredns" ./coredns '' "${with_client[@]}"; }
make_storage() { program "$1/local-path-provisioner" github.com/rancher/local-path-provisioner '' "${with_client[@]}"; }
make_kubeconform() {
    program "$1/kubeconform" github.com/yannh/kubeconform/cmd/kubeconform '' "github.com/yannh/kubeconform v$(version kubeconform)"
}
make_network() { program "$1/network" ./network '' "${with_client[@]}"; }
