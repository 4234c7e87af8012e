#!/bin/bash
# Installs what kube.sh and image.sh need, on Debian 12, as root. containerd is only unpacked, so that no service starts.
set -euo pipefail
T=${KUBE_HOME:-/var/tmp/warren-kube}/tools
mkdir -p "$T/debian"
apt-get -o DPkg::Lock::Timeout=300 install --yes --no-install-recommends buildah debootstrap nftables iproute2 openssl curl
(cd "$T" && apt-get download containerd runc containernetworking-plugins && for file in *.deb; do dpkg -x "$file" debian && rm "$file"; done)
micromamba create --yes --quiet --prefix "$T/kube" --channel conda-forge \
  'kubernetes-server=1.34' 'kubernetes-node=1.34' 'kubernetes-client=1.34' kubernetes-helm etcd coredns
