# Read by build.sh, from the root of the repository.
name: quorate
arch: ${GOARCH}
version: ${VERSION}
section: database
maintainer: The quorate maintainers
homepage: https://github.com/quoratedb/quorate
license: Apache-2.0
description: |
  distributed key-value store
  Equal nodes, one binary, plain HTTP. Each bucket is either eventually
  consistent or linearizable.
depends: [systemd, procps]
contents:
  - {src: dist/quorate, dst: /usr/bin/quorate}
  - {src: deploy/systemd/quorate.service, dst: /lib/systemd/system/quorate.service}
  - {src: deploy/systemd/sysusers.conf, dst: /usr/lib/sysusers.d/quorate.conf}
  - {src: deploy/systemd/quorate.yaml, dst: /etc/quorate/quorate.yaml, type: config|noreplace}
  - {src: LICENSE, dst: /usr/share/doc/quorate/copyright}
  - {src: THIRD_PARTY.md, dst: /usr/share/doc/quorate/THIRD_PARTY.md}
  - {src: CHANGELOG.md, dst: /usr/share/doc/quorate/CHANGELOG.md}
  - {src: docs/*.md, dst: /usr/share/doc/quorate/docs/}
scripts:
  postinstall: deploy/deb/postinst
  preremove: deploy/deb/prerm
  postremove: deploy/deb/postrm
