#!/bin/bash
# A real Kubernetes with several machines on one Linux host, in namespaces of its own. It needs root, cgroup v1 and the programs of tools.sh.
#
#   kube.sh up [MACHINES]       start (3 machines), and give each machine the images in $KUBE_HOME/images
#   kube.sh run COMMAND...      run kubectl, or any other program, in the cluster's network as its administrator
#   kube.sh on N COMMAND...     run a program on machine N, for example ctr -n k8s.io images list
#   kube.sh off N | boot N      cut the power of machine N; start it (again)
#   kube.sh down                end everything, and delete the state
#
# Root in there is user 3000000 of the host: the kernel refuses it every setting of the host, and every signal to another process.
# The control plane and each machine have their own mount, pid, network, uts, ipc and cgroup namespaces, and no route leads out.
# The cluster ends by itself after two hours. It enforces no NetworkPolicy, and its volumes are directories that all machines can mount.
set -euo pipefail
shopt -s nullglob
KUBE_HOME=${KUBE_HOME:-/var/tmp/warren-kube}
S=$KUBE_HOME/state
T=$KUBE_HOME/tools
BASE=3000000
API=10.200.0.1
GROUP=warren-kube
SEARCH=$T/kube/bin:$T/debian/usr/bin:$T/debian/usr/sbin:/usr/sbin:/usr/bin:/sbin:/bin
CLEAN=(env -i "PATH=$SEARCH" "HOME=$S/home" "KUBE_HOME=$KUBE_HOME" "KUBECONFIG=$S/admin.conf" "KUBE_GATES=${KUBE_GATES:-}")

patiently() { # SECONDS COMMAND...
  local end=$((SECONDS + $1)); shift
  until "$@" >/dev/null 2>&1; do ((SECONDS < end)) || { echo "time is up: $*" >&2; return 1; }; sleep 0.5; done
}
is_running() { [ -s "$S/pid" ] && grep -qsa "$S/kube.sh" "/proc/$(cat "$S/pid")/cmdline"; }
first_child() { local pid _; read -r pid _ <"/proc/$1/task/$1/children" || true; [ -n "$pid" ] && echo "$pid"; }
enter() (
  while read -r group; do echo $BASHPID >"$group/cgroup.procs"; done <"$S/cgroups"
  exec nsenter --target "$(first_child "$(cat "$S/pid")")" --all --wdns="$PWD" "${CLEAN[@]}" "$@"
)

# Moves this process into a new cgroup below its present one, in each hierarchy, and prints the directories.
descend() {
  local number names path top
  while IFS=: read -r number names path; do
    top=/sys/fs/cgroup/${names#name=}
    [ "$number" != 0 ] || top=/sys/fs/cgroup/unified
    [ -d "$top" ] || continue
    local parent=$top${path%/}
    mkdir -p "$parent/$1"
    if [ "$names" = cpuset ]; then
      for file in cpuset.cpus cpuset.mems; do cat "$parent/$file" >"$parent/$1/$file"; done
      echo 1 >"$parent/$1/cgroup.clone_children"
    fi
    echo $$ >"$parent/$1/cgroup.procs"
    echo "$parent/$1"
  done <<<"$(cat /proc/$$/cgroup)"
}

# In new namespaces: /proc/sys and /sys are read-only except for the own network, and only the own cgroups can be seen.
confine() {
  mount -t tmpfs tmpfs /run
  mkdir /run/net
  mount --bind /proc/sys/net /run/net
  mount --bind -o ro /proc/sys /proc/sys
  mount --bind /run/net /proc/sys/net
  umount /run/net
  mount -t sysfs -o ro sysfs /sys
  mount -t tmpfs -o mode=755 tmpfs /sys/fs/cgroup
  while IFS=: read -r number names _; do
    [ "$number" != 0 ] || continue
    mkdir "/sys/fs/cgroup/${names#name=}"
    case $names in name=*) options=none,$names ;; *) options=$names ;; esac
    mount -t cgroup -o "$options" cgroup "/sys/fs/cgroup/${names#name=}"
  done <<<"$(cat /proc/self/cgroup)"
  ip link set lo up
  echo 1 >/proc/sys/net/ipv4/ip_forward
}

login() { # FILE USER GROUP
  local token; token=$(openssl rand -hex 16)
  echo "$token,$2,$2,$3" >>"$S/pki/tokens.csv"
  cat >"$S/$1.conf" <<END
{ apiVersion: v1, kind: Config, current-context: it, contexts: [{ name: it, context: { cluster: it, user: it } }],
  clusters: [{ name: it, cluster: { server: "https://$API:6443", certificate-authority: $S/pki/ca.crt } }],
  users: [{ name: it, user: { token: "$token" } }] }
END
}

certificates() {
  cd "$S/pki"
  local key=(-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 30)
  openssl req -x509 "${key[@]}" -subj /CN=authority -keyout ca.key -out ca.crt
  openssl req -x509 "${key[@]}" -subj /CN=api -keyout api.key -out api.crt -CA ca.crt -CAkey ca.key -addext basicConstraints=CA:FALSE \
    -addext "subjectAltName=IP:$API,IP:10.96.0.1,DNS:kubernetes.default.svc,DNS:kubernetes.default.svc.cluster.local"
  openssl genrsa -out accounts.key 2048
  login admin admin system:masters
  login controllers system:kube-controller-manager none
  login scheduler system:kube-scheduler none
  login proxy system:kube-proxy none
  for n in 1 2 3 4 5; do login "machine-$n" "system:node:machine-$n" system:nodes; done
}

control_plane() {
  confine
  hostname control
  echo "nameserver $API" >"$S/resolv.conf"
  mount --bind "$S/resolv.conf" /etc/resolv.conf
  mount --bind /dev/null /dev/kmsg
  ip link add switch type bridge
  ip address add $API/24 dev switch
  ip link set switch up
  certificates
  etcd --data-dir "$S/etcd" --unsafe-no-fsync --log-level warn >"$S/log/etcd" 2>&1 &
  kube-apiserver --etcd-servers http://127.0.0.1:2379 --bind-address $API --advertise-address $API --service-cluster-ip-range 10.96.0.0/16 \
    --tls-cert-file api.crt --tls-private-key-file api.key --token-auth-file tokens.csv --authorization-mode Node,RBAC \
    --service-account-issuer https://kubernetes.default.svc --service-account-key-file accounts.key \
    --service-account-signing-key-file accounts.key --kubelet-client-certificate api.crt --kubelet-client-key api.key \
    --kubelet-preferred-address-types InternalIP --feature-gates "$KUBE_GATES" >"$S/log/api" 2>&1 &
  patiently 300 kubectl get --raw /readyz
  kube-controller-manager --kubeconfig "$S/controllers.conf" --leader-elect=false --secure-port 0 --use-service-account-credentials \
    --root-ca-file ca.crt --service-account-private-key-file accounts.key --flex-volume-plugin-dir "$S/home/flex" >"$S/log/controllers" 2>&1 &
  kube-scheduler --kubeconfig "$S/scheduler.conf" --leader-elect=false --secure-port 0 >"$S/log/scheduler" 2>&1 &
  # The usual times of CoreDNS. Nothing is forwarded: other names do not exist.
  cat >"$S/Corefile" <<END
cluster.local {
  bind $API
  kubernetes cluster.local {
    kubeconfig $S/admin.conf
    ttl 30
  }
  cache 30
}
. {
  bind $API
  template ANY ANY {
    rcode NXDOMAIN
  }
}
END
  coredns -conf "$S/Corefile" >"$S/log/dns" 2>&1 &
  touch "$S/started"
  sleep "${KUBE_SECONDS:-7200}" # With this process everything ends.
}

machine() { # N
  local n=$1 own=$S/machine-$1
  umount -R /sys/fs/cgroup
  confine
  hostname "machine-$n"
  mkdir -p "$own"/{lib,log,cni}
  mount --bind "$own/lib" /var/lib
  mount --bind "$own/log" /var/log
  mount --make-rshared /
  patiently 30 ip link set eth0 up
  ip address add "10.200.0.1$n/24" dev eth0
  ip route add default via $API
  for other in 1 2 3 4 5; do [ $other = "$n" ] || ip route add "10.244.$other.0/24" via "10.200.0.1$other"; done
  cat >"$own/cni/10.conflist" <<END
{ "cniVersion": "0.4.0", "name": "pods", "plugins": [{ "type": "ptp",
  "ipam": { "type": "host-local", "subnet": "10.244.$n.0/24", "routes": [{ "dst": "0.0.0.0/0" }] } }] }
END
  cat >"$own/containerd.toml" <<END
version = 2
disabled_plugins = ["io.containerd.internal.v1.opt", "io.containerd.snapshotter.v1.aufs", "io.containerd.snapshotter.v1.zfs"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "localhost/pause:1"
disable_apparmor = true
restrict_oom_score_adj = true
cni = { bin_dir = "$T/debian/usr/lib/cni", conf_dir = "$own/cni" }
registry.mirrors."*".endpoint = ["http://127.0.0.1:5000"]
END
  cat >"$own/kubelet.yaml" <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
featureGates: { KubeletInUserNamespace: true }
containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
authentication: { x509: { clientCAFile: $S/pki/ca.crt }, webhook: { enabled: false } }
authorization: { mode: AlwaysAllow }
clusterDNS: [$API]
clusterDomain: cluster.local
cgroupDriver: cgroupfs
failSwapOn: false
failCgroupV1: false
evictionHard: { memory.available: "0%", nodefs.available: "0%", nodefs.inodesFree: "0%", imagefs.available: "0%" }
imageGCHighThresholdPercent: 100
localStorageCapacityIsolation: false
makeIPTablesUtilChains: false
volumePluginDir: /var/lib/kubelet/flex
END
  containerd --config "$own/containerd.toml" >"$S/log/containerd-$n" 2>&1 &
  patiently 120 ctr version
  [ -e "$own/has-images" ] || for image in "$KUBE_HOME"/images/*.tar; do ctr -n k8s.io images import "$image"; done
  touch "$own/has-images"
  kubelet --config "$own/kubelet.yaml" --kubeconfig "$S/machine-$n.conf" --node-ip "10.200.0.1$n" >"$S/log/kubelet-$n" 2>&1 &
  patiently 300 kubectl get node "machine-$n"
  # The zeros keep it from changing the limits of connection tracking.
  kube-proxy --kubeconfig "$S/proxy.conf" --proxy-mode nftables --cluster-cidr 10.244.0.0/16 --oom-score-adj 0 --conntrack-max-per-core 0 \
    --conntrack-tcp-timeout-established 0 --conntrack-tcp-timeout-close-wait 0 >"$S/log/proxy-$n" 2>&1 &
  wait
}

boot() { # N
  descend "machine-$1" >/dev/null
  setsid unshare --mount --pid --net --uts --ipc --cgroup --fork --kill-child --mount-proc "$S/kube.sh" _machine "$1" \
    </dev/null >"$S/log/machine-$1" 2>&1 &
  echo $! >"$S/machine-$1.pid"
  patiently 30 first_child $!
  ip link delete "to-$1" 2>/dev/null || true
  ip link add "to-$1" master switch up type veth peer name eth0 netns $!
  ip route replace "10.244.$1.0/24" via "10.200.0.1$1"
}

# Directories that every machine can mount, as with disks of a cloud. `local` volumes get the pod's fsGroup, as those do.
volumes() {
  echo '{ apiVersion: storage.k8s.io/v1, kind: StorageClass, provisioner: kubernetes.io/no-provisioner, volumeBindingMode: WaitForFirstConsumer,
    metadata: { name: disk, annotations: { storageclass.kubernetes.io/is-default-class: "true" } } }' | sed '1i ---'
  for n in $(seq 100); do
    mkdir -p "$S/volumes/disk-$n"
    echo "---
{ apiVersion: v1, kind: PersistentVolume, metadata: { name: disk-$n }, spec: { storageClassName: disk, capacity: { storage: 100Gi },
  accessModes: [ReadWriteOnce], local: { path: $S/volumes/disk-$n },
  nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions: [{ key: kubernetes.io/os, operator: Exists }] }] } } } }"
  done
}

command=${1:-}
shift || true
case $command in
up)
  if is_running; then echo "a cluster runs in $S: run kube.sh down first" >&2; exit 1; fi
  "$0" down # An interrupted "down" leaves files.
  [ -d /sys/fs/cgroup/memory ] || { echo "this script knows cgroup v1 only" >&2; exit 1; }
  mkdir -p "$S"/{pki,log,home}
  install -m 755 "$0" "$S/kube.sh"
  chown -R $BASE:$BASE "$S"
  cd /
  setsid unshare --mount "${CLEAN[@]}" "$S/kube.sh" _outside </dev/null >"$S/log/control" 2>&1 &
  echo $! >"$S/pid"
  patiently 30 test -e "$S/unmapped"
  # The second range is for users like those of OpenShift.
  for map in gid_map uid_map; do printf '0 %d 65536\n1000680000 %d 10000\n' $BASE $((BASE + 65536)) | dd of=/proc/$!/$map bs=1k iflag=fullblock status=none; done
  patiently 300 test -e "$S/started"
  for n in $(seq "${1:-3}"); do enter "$S/kube.sh" _boot "$n"; done
  enter "$S/kube.sh" _volumes
  for n in $(seq "${1:-3}"); do patiently 600 enter kubectl wait --for condition=Ready "node/machine-$n"; done
  enter kubectl get nodes
  ;;
_outside)
  descend $GROUP >"$S/cgroups"
  xargs chown -R $BASE:$BASE <"$S/cgroups"
  # A cgroup gets as much processor time as one busy process; this one has many.
  while read -r group; do [ ! -e "$group/cpu.shares" ] || echo 4096 >"$group/cpu.shares"; done <"$S/cgroups"
  umount -R /sys/fs/cgroup
  exec setpriv --reuid $BASE --regid $BASE --clear-groups unshare --user "$S/kube.sh" _unmapped
  ;;
_unmapped)
  touch "$S/unmapped"
  patiently 30 grep -q . /proc/self/uid_map
  exec unshare --mount --pid --net --uts --ipc --cgroup --fork --kill-child --mount-proc "$S/kube.sh" _control
  ;;
_control) control_plane ;;
_boot) boot "$1" ;;
_machine) machine "$1" ;;
_volumes) volumes | kubectl create -f - >/dev/null ;;
_on) n=$1; shift; exec nsenter --target "$(first_child "$(cat "$S/machine-$n.pid")")" --mount --pid --net --uts --ipc --cgroup "$@" ;;
_off) ip link delete "to-$1"; kill -KILL "$(first_child "$(cat "$S/machine-$1.pid")")" ;;
run) enter "$@" ;;
on | off) enter "$S/kube.sh" "_$command" "$@" ;;
boot) enter "$S/kube.sh" _boot "$1" ;;
down)
  if is_running; then pid=$(cat "$S/pid"); kill -KILL "$(first_child "$pid" || echo "$pid")"; patiently 60 test ! -e "/proc/$pid/task/$pid/ns/mnt"; fi
  [ ! -e "$S/cgroups" ] || while read -r group; do [ ! -d "$group" ] || patiently 30 find "$group" -depth -type d -exec rmdir {} +; done <"$S/cgroups"
  rm -rf "$S"
  ;;
*) sed -n '2,10s/^# \?//p' "$0"; exit 2 ;;
esac
