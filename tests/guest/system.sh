#!/usr/bin/env bash
# Usage: tests/guest/system.sh KERNEL-PACKAGE FOLDER
#
# Installs Debian 12 with systemd, and leaves `disk`, `vmlinuz` and `initrd.img` in FOLDER. At boot,
# the system runs the program `start` of its second disk, with the output on its second serial port.
set -euo pipefail
cd "$(dirname "$0")/../.."

kernel=$1
folder=$2
root=$folder/root
SYSTEM=systemd-sysv,udev,dbus,kmod,initramfs-tools,apparmor,systemd-resolved,libnss-resolve,ufw,docker.io
LAB=conntrack,curl,iproute2,iputils-arping,mount,nftables,procps
NETWORKS=ipset,iptables,iputils-ping,jq

rm -rf --one-file-system "$folder"
mkdir -p "$folder"
# shellcheck disable=SC2016 # mmdebstrap passes the root to each hook.
tools/debian-sources.sh | unshare --mount mmdebstrap --quiet --variant=apt --include="$kernel,$SYSTEM,$LAB,$NETWORKS" \
  --dpkgopt=force-unsafe-io --dpkgopt='path-exclude=/usr/share/doc/*' \
  --setup-hook='cd "$1" && mkdir -p etc/initramfs-tools/conf.d usr/share/initramfs-tools/modules.d &&
    echo MODULES=list >etc/initramfs-tools/conf.d/guest &&
    printf "%s\n" virtio_pci virtio_blk ext4 >usr/share/initramfs-tools/modules.d/guest' \
  bookworm "$root" -

echo guest >"$root/etc/hostname"
echo '127.0.0.1 localhost guest' >"$root/etc/hosts"
ln -sf ../run/systemd/resolve/stub-resolv.conf "$root/etc/resolv.conf"
cat >"$root/etc/systemd/system/check.service" <<'END'
[Unit]
After=multi-user.target

[Service]
User=root
ExecStartPre=mount /dev/vdb /mnt
ExecStart=/mnt/start
IgnoreSIGPIPE=no
StandardOutput=tty
TTYPath=/dev/ttyS1

[Install]
WantedBy=multi-user.target
END
chroot "$root" systemctl --quiet --root=/ enable check
# The check starts Docker later, because Docker loads modules that the lab must load by itself.
chroot "$root" systemctl --quiet --root=/ disable docker docker.socket containerd

cp --dereference "$root"/{vmlinuz,initrd.img} "$folder"
mke2fs -q -t ext4 -E lazy_itable_init=0 -d "$root" "$folder/disk.new" 3G >/dev/null
rm -rf --one-file-system "$root"
mv "$folder/disk.new" "$folder/disk"
