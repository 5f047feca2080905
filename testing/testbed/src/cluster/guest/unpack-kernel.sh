#!/bin/bash
# Turns the kernel and busybox packages in the current directory into vmlinuz,
# initramfs and usr/lib/modules.
set -euo pipefail
mkdir -p packages/usr/{bin,lib} usr/lib initramfs.d/modules
# Debian 12 packages use /bin and /lib, later ones /usr.
ln -s usr/bin usr/lib packages/
for package in *.deb; do
    dpkg-deb --fsys-tarfile "$package" | tar --extract --keep-directory-symlink --directory packages
done
cp --dereference packages/boot/vmlinuz-* vmlinuz
mv packages/usr/lib/modules usr/lib/
release=$(ls usr/lib/modules)
depmod --basedir "$PWD/usr" "$release"

# Numbered in load order.
number=100
modprobe --dirname "$PWD/usr" --set-version "$release" --show-depends --all \
    virtio_pci virtio_blk 9pnet_virtio 9p ext4 overlay |
    sed --quiet 's/^insmod \(.*\.ko[.a-z]*\).*/\1/p' | awk '!seen[$0]++' |
    while read -r module; do
        cp "$module" "initramfs.d/modules/$((number++))-${module##*/}"
    done
install init packages/usr/bin/busybox initramfs.d/
(cd initramfs.d && find . | ./busybox cpio -o -H newc) > initramfs
rm -r packages initramfs.d init ./*.deb
