#!/bin/bash
# Lays out a root file system like that of the official mysql images.
# Usage: conda-root.sh CONDA_PREFIX EXTRACTED_DEBIAN_PACKAGES ROOT [PROGRAM_TO_REMOVE...]
set -euo pipefail
umask 022
prefix=$1 debian=$2 root=$3
shift 3
sysroot=$prefix/x86_64-conda-linux-gnu/sysroot

mkdir "$root"
cd "$root"
mkdir -p dev etc proc root run sys usr/{sbin,lib/mysql,lib64,share} var/lib/mysql{,-files}
mkdir -m 1777 tmp var/tmp
chown 999:999 var/lib/mysql{,-files}
ln -s usr/{bin,sbin,lib,lib64} .

cp -a "$prefix/bin" usr/
cp -a "$sysroot/usr/bin/getent" usr/bin/
mv usr/bin/mysqld usr/sbin/
ln -sf bash usr/bin/sh
rm -f usr/bin/{myisam*,ibd2sdi,innochecksum,mysql{check,import,show,slap,_migrate_keyring,_secure_installation}}
for program; do rm "usr/bin/$program"; done

cp -a "$prefix"/lib/*.so* "$sysroot"/lib64/* usr/lib64/
cp -a "$debian/usr/lib/x86_64-linux-gnu/libnss_myhostname.so.2" usr/lib64/
cp -a "$prefix/lib/plugin" usr/lib/
cp -a "$prefix/share/mysql" usr/share/
# mysql_tzinfo_to_sql cannot read the slim TZif files of conda-forge.
cp -a "$debian/usr/share/zoneinfo" usr/share/
rm -f usr/share/zoneinfo/localtime
# Debian's paths, for tests that run mysqld outside a container.
ln -s ../lib64 usr/lib/x86_64-linux-gnu
ln -s ../plugin usr/lib/mysql/plugin

printf '%s\n' 'passwd: files' 'group: files' 'hosts: files dns myhostname' > etc/nsswitch.conf
printf '%s\n' 'root:x:0:0:root:/root:/bin/bash' 'mysql:x:999:999::/var/lib/mysql:/bin/bash' > etc/passwd
printf '%s\n' 'root:x:0:' 'mysql:x:999:' > etc/group
echo '127.0.0.1 localhost' > etc/hosts
