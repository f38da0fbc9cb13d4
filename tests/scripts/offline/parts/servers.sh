# shellcheck shell=bash
# Sourced by `fetch`: the recipes of the servers, and `debian`, which other recipes use, too.
password=development

# On Ubuntu, the keys of Debian are in a package of their own.
install_mmdebstrap() {
    "$here/install-missing" mmdebstrap:mmdebstrap
    [ -e /usr/share/keyrings/debian-archive-keyring.gpg ] || "$here/install-missing" debian-archive-keyring:debian-archive-keyring
}

# debian ROOT SUITE VARIANT PACKAGE...: installs a Debian with each PACKAGE in the directory ROOT. VARIANT is an option of
# mmdebstrap, which runs in its own mount namespace, so that no mounts are left behind if it is killed.
debian() {
    [ "$(id -u)" = 0 ] || { say "without Docker, the servers need root"; return 1; }
    install_mmdebstrap
    unshare --mount mmdebstrap --quiet --mode=root --variant="$3" --aptopt='Acquire::Check-Valid-Until "false"' \
        --dpkgopt='path-exclude=/usr/share/doc/*' --dpkgopt='path-exclude=/usr/share/man/*' --dpkgopt='path-exclude=/usr/share/locale/*' \
        --include="$(IFS=,; echo "${*:4}")" "$2" "$1"
    rm -rf --one-file-system "$1"/var/cache/apt/* "$1"/var/lib/apt/lists/*
    mkdir -p "$1/template/tmp"
}

# accounts STATEMENT...: prints these SQL statements and those that give root a password and access over TCP.
accounts() {
    printf '%s\n' "$@" \
        "ALTER USER root@localhost IDENTIFIED BY '$password';" \
        "CREATE USER root@'%' IDENTIFIED BY '$password';" \
        "GRANT ALL PRIVILEGES ON *.* TO root@'%' WITH GRANT OPTION;"
}

make_sid() {
    debian "$1" sid apt mysql-server-core mysql-client-core
    accounts > "$1/template/accounts.sql"
    "$here/inside" "$1" "$1/template" mysqld --no-defaults --user=root --initialize-insecure --datadir=/srv/data \
        --disable-log-bin --init-file=/srv/accounts.sql
    # auto.cnf contains the UUID of the server. Without this file, each copy of the database creates its own UUID.
    rm "$1/template/data/auto.cnf"
}

make_trixie() {
    debian "$1" trixie apt rabbitmq-server redis-server mariadb-server-core mariadb-client-core
    # mariadb-install-db creates accounts without a password for the host names of this machine. It runs the server
    # without grant tables, and until FLUSH PRIVILEGES loads them, the server refuses to change accounts.
    accounts "DELETE FROM mysql.global_priv WHERE User = 'root' AND Host <> 'localhost';" 'FLUSH PRIVILEGES;' \
        > "$1/template/accounts.sql"
    "$here/inside" "$1" "$1/template" mariadb-install-db --no-defaults --user=root --datadir=/srv/data \
        --auth-root-authentication-method=normal --skip-test-db --skip-name-resolve --extra-file=/srv/accounts.sql
}

# jars GROUP ARTIFACT DIR: downloads the Maven artifact and its runtime dependencies to DIR.
jars() {
    cat > "$3/pom.xml" << POM
<project><modelVersion>4.0.0</modelVersion><groupId>chatsystem</groupId><artifactId>jars</artifactId><version>1</version>
<dependencies><dependency><groupId>$1</groupId><artifactId>$2</artifactId><version>8.19.21</version></dependency></dependencies></project>
POM
    mvn -q -B -Dstyle.color=never -f "$3/pom.xml" dependency:copy-dependencies -DincludeScope=runtime -DoutputDirectory="$3"
    rm "$3/pom.xml"
}

# Elasticsearch with only one of its bundled modules: transport-netty4, which serves HTTP. Jars of the module that are
# also in lib/ are deleted, because Elasticsearch does not start if a module repeats classes of the server.
make_elasticsearch() {
    "$here/install-missing" javac:default-jdk-headless mvn:maven unzip:unzip
    local netty=$1/modules/transport-netty4 jar
    mkdir -p "$1/lib" "$1/plugins" "$1/classes" "$netty"
    jars org.elasticsearch elasticsearch "$1/lib"
    jars org.elasticsearch.plugin transport-netty4 "$netty"
    for jar in "$netty"/*.jar; do
        [ ! -e "$1/lib/${jar##*/}" ] || rm "$jar"
    done
    unzip -qoj "$netty"/transport-netty4-*.jar 'META-INF/es-plugins/transport-netty4/*' -d "$netty"
    javac -cp "$1/lib/*" -d "$1/classes" "$here/servers/SearchNode.java"
}

make_opensearch() {
    conda_install "$1/installed" "opensearch=$(version opensearch)"
    mkdir -p "$1/installed/libexec/opensearch/plugins"
}

make_s3() { conda_forge "$1" "seaweedfs=$(version s3)" weed; }

make_galera() {
    debian "$1/debian" trixie extract galera-4
    cp "$1/debian/usr/lib/libgalera_smm.so" "$1"
    rm -rf --one-file-system "$1/debian"
}

# Version 24.0.4 of Vitess is published as module v0.24.4.
make_vitess() {
    conda_install "$1/mysql" mysql-server=8.4 mysql-client=8.4
    program "$1/vtcombo" vitess.io/vitess/go/cmd/vtcombo '' "vitess.io/vitess v0.$(version vitess)"
}
