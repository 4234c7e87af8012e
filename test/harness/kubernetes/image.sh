#!/bin/bash
# image.sh CHECKOUT NAME FILE [TARGET]: builds the checkout's own Dockerfile, unchanged, into $KUBE_HOME/images/FILE, as the image NAME.
# No registry of images is needed: the base image is a stand-in with the same name, made of Debian 12 and the same major release of Node.js.
set -euo pipefail
[ -n "${IS_APART:-}" ] || IS_APART=1 exec unshare --mount --pid --uts --ipc --fork --mount-proc "$0" "$@"
checkout=$(realpath "$1")
H=${KUBE_HOME:-/var/tmp/warren-kube}
base=$(grep -om1 'node:[0-9][^ ]*' "$checkout/Dockerfile")
buildah() { command buildah --root "$H/build/store" --runroot "$H/build/run" --storage-driver overlay "$@"; }
mkdir -p "$H/images" "$H/build"

if ! buildah inspect --type image "docker.io/library/$base" >/dev/null 2>&1; then
  root=$H/build/root
  rm -rf "$root"
  debootstrap --variant=minbase bookworm "$root" >"$H/build/debootstrap.log"
  major=${base#node:}
  micromamba create --yes --quiet --prefix "$H/build/node" --relocate-prefix /usr/local --channel conda-forge "nodejs=${major%%.*}"
  rm -rf "${root:?}/usr/local" "$H"/build/node/{include,conda-meta,share} "$root"/var/cache/apt/archives/*.deb "$root"/usr/share/{doc,man,locale}/*
  mv "$H/build/node" "$root/usr/local"
  # npm in the image uses the registry and the authorities of the host.
  mkdir -p "$root/usr/local/etc"
  cp -L "${NODE_EXTRA_CA_CERTS:-/etc/ssl/certs/ca-certificates.crt}" "$root/usr/local/etc/authorities.pem"
  printf 'registry=%s\ncafile=/usr/local/etc/authorities.pem\n' "$(npm config get registry)" >"$root/usr/local/etc/npmrc"
  chroot "$root" useradd --uid 1000 --user-group --create-home node
  container=$(buildah from scratch)
  buildah add --quiet "$container" "$root" /
  buildah config --env PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin --cmd node "$container"
  buildah commit --quiet --format docker --rm "$container" "docker.io/library/$base"
  rm -rf "$root"
fi

# The first process of each pod only has to exist.
if [ ! -e "$H/images/pause.tar" ]; then
  container=$(buildah from scratch)
  echo 'int pause(void); int main(void) { for (;;) pause(); }' | cc -static -x c -o "$H/build/pause" -
  buildah add --quiet "$container" "$H/build/pause" /pause
  buildah config --entrypoint '["/pause"]' "$container"
  buildah commit --quiet --rm "$container" "docker-archive:$H/images/pause.tar:localhost/pause:1"
fi

buildah build --layers --isolation chroot --pull-never --format docker ${4:+--target "$4"} --tag "$2" "$checkout"
rm -f "$H/images/$3"
buildah push --quiet "$2" "docker-archive:$H/images/$3:$2"
