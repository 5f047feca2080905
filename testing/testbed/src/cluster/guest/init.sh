#!/busybox sh
# /init of the guest's initramfs: mounts the root disk and the host's read-only
# shares, then starts systemd.
set -eu
/busybox mkdir -p /bin /dev /proc /sysroot /host-usr
/busybox --install -s /bin
mount -t devtmpfs devtmpfs /dev
for module in /modules/*; do insmod "$module"; done

mount_share() {
    mkdir -p "$2"
    mount -t 9p -o ro,trans=virtio,version=9p2000.L,cache=loose,msize=512000 "$1" "$2"
}
mount -t ext4 -o noinit_itable /dev/vda /sysroot
cd /sysroot
mkdir -p dev proc run sys tmp usr var/lib var/log
for name in bin sbin lib lib64; do ln -s "usr/$name" "$name"; done
ln -s ../run var/run
mount_share usr /host-usr
mount_share alternatives etc/alternatives
mount_share kernel /kernel
# The cache contains absolute links, so it has the same path as on the host.
mount_share cache "/sysroot$(cat cache-path)"
mount -t overlay -o lowerdir=/kernel:/host-usr overlay usr

echo 'root:x:0:0::/:/bin/sh' > etc/passwd
echo 'root:x:0:' > etc/group
echo '127.0.0.1 localhost' > etc/hosts
touch etc/machine-id etc/resolv.conf
mkdir -p etc/systemd/system
cat > etc/systemd/system/test.service <<UNIT
[Unit]
DefaultDependencies=no
SuccessAction=poweroff-immediate
FailureAction=poweroff-immediate
[Service]
ExecStart=/bin/bash /test.sh
StandardOutput=tty
TTYPath=/dev/ttyS1
UNIT
exec switch_root /sysroot /lib/systemd/systemd --unit=test.service
