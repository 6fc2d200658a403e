#!/usr/bin/env bash
# Installs the versions of etcd and Cassandra that compare measures against:
#
#   ./install-peers.sh DIR && export PATH=DIR/bin:$PATH
#
# Needs Go, Maven and Java 17. Writes only to DIR and the caches of Go and Maven.
set -euo pipefail
etcd=v3.7.5
cassandra=5.0.9

mkdir -p "${1:?usage: install-peers.sh DIR}/bin"
dir=$(cd "$1" && pwd)
work=$(mktemp -d "$dir/build.XXXXXX"); trap 'rm -rf "$work"' EXIT; cd "$work"

# `go install` refuses etcd because of its replace directives; as a dependency it builds.
printf 'module peers\n\ngo 1.26\n\nrequire go.etcd.io/etcd/server/v3 %s\n' "$etcd" >go.mod
GOWORK=off go build -mod=mod -buildvcs=false -o "$dir/bin/etcd" go.etcd.io/etcd/server/v3

# Cassandra's parent POM pins the versions of the libraries that a release ships with.
cat >pom.xml <<POM
<project>
  <modelVersion>4.0.0</modelVersion>
  <parent><groupId>org.apache.cassandra</groupId><artifactId>cassandra-parent</artifactId><version>$cassandra</version><relativePath/></parent>
  <artifactId>peers</artifactId>
  <dependencies>
    <dependency><groupId>org.apache.cassandra</groupId><artifactId>cassandra-all</artifactId><version>$cassandra</version></dependency>
  </dependencies>
</project>
POM
lib=$dir/cassandra-$cassandra
mvn -B -q org.apache.maven.plugins:maven-dependency-plugin:3.6.1:copy-dependencies -DoutputDirectory="$lib" -Dmdep.stripVersion

# Without a configuration Cassandra logs at debug level, which would slow it down.
cat >"$lib/logback.xml" <<'XML'
<configuration>
  <appender name="out" class="ch.qos.logback.core.ConsoleAppender"><encoder><pattern>%date %level %msg%n</pattern></encoder></appender>
  <root level="INFO"><appender-ref ref="out"/></root>
</configuration>
XML

# The parts of the JDK that Cassandra reaches into.
printf -- '--add-opens=%s=ALL-UNNAMED\n' \
  java.base/{java.{io,lang,lang.module,lang.reflect,math,net,nio,util,util.concurrent,util.concurrent.atomic},sun.nio.ch} \
  java.base/jdk.internal.{loader,math,misc,module,ref,reflect,util.jar} java.rmi/sun.rmi.{registry,server} java.sql/java.sql \
  java.management.rmi/com.sun.jmx.remote.internal.rmi jdk.management/com.sun.management.internal >"$lib/jvm.args"

cat >"$dir/bin/cassandra-node" <<NODE
#!/bin/sh
# Runs one Cassandra node in the foreground; the arguments go to the JVM.
if [ "\$1" = --version ]; then echo "Cassandra $cassandra, \$(java --version | head -n 1)"; exit; fi
exec java "@$lib/jvm.args" "-javaagent:$lib/jamm.jar" -cp "$lib:$lib/*" -Dcassandra-foreground=yes "\$@" org.apache.cassandra.service.CassandraDaemon
NODE
chmod +x "$dir/bin/cassandra-node"

"$dir/bin/etcd" --version | sed -n 1p
"$dir/bin/cassandra-node" --version
echo "export PATH=$dir/bin:\$PATH"
