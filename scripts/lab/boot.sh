#!/bin/sh -eu
# Process 1 of a lab host until it executes systemd.
#
# usage: boot.sh NAME ROOT DISK DEVICES [ro|rw SOURCE TARGET]...
#
# The host shares this machine's kernel and its root is the real root, so everything
# that a boot or a shutdown would change machine-wide is absent or read-only.
name=$1 root=$2 disk=$3 devices=$4
shift 4

mount --make-rprivate /
if [ ! -e "$disk/upper" ]; then
    # A whiteout hides this machine's containers. Deleting them in the overlay fails
    # while another test writes there.
    install -d "$disk/upper/var/lib"
    mknod "$disk/upper/var/lib/containers" c 0 0
fi
mkdir -p "$disk/work" "$disk/root"
mount -t overlay overlay "$disk/root" \
    -o "lowerdir=$root,upperdir=$disk/upper,workdir=$disk/work,index=off"
cd "$disk/root"

read_only() {
    mount --bind "$1" "$2"
    mount -o remount,bind,ro "$2"
}

# Of the sysctls, only those of the host's own network namespace are writable.
mount -t proc proc proc
mount -t tmpfs tmpfs run -o mode=755,nosuid,nodev
cat proc/sys/kernel/random/uuid >run/boot_id
read_only proc/sys proc/sys
mount --bind /proc/sys/net proc/sys/net
read_only run/boot_id proc/sys/kernel/random/boot_id
[ ! -e proc/sysrq-trigger ] || read_only proc/sysrq-trigger proc/sysrq-trigger
# A read-only /sys keeps udev from starting. The cgroup root is the host's subtree.
mount -t sysfs sysfs sys -o ro
mount -t cgroup2 cgroup2 sys/fs/cgroup

# No disk, console, kernel log, watchdog or loop-control of this machine.
mount -t tmpfs tmpfs dev -o mode=755
for device in /dev/null /dev/zero /dev/full /dev/random /dev/urandom /dev/tty $devices; do
    cp -a "$device" dev/
done
mkdir dev/pts dev/shm
mount -t devpts devpts dev/pts -o newinstance,ptmxmode=666,mode=620,gid=5
ln -s pts/ptmx dev/ptmx
mount -t tmpfs tmpfs dev/shm
mount -t tmpfs tmpfs tmp

while [ $# != 0 ]; do
    mkdir -p ".$3"
    if [ "$1" = ro ]; then read_only "$2" ".$3"; else mount --rbind "$2" ".$3"; fi
    shift 3
done
mkdir -p old
pivot_root . old
umount -l old
hostname "$name"

if [ ! -e /etc/lab-installed ]; then
    rm -rf /etc/systemd/system/*.wants /etc/rc?.d/* /var/lib/clusterd /etc/clusterd \
        /var/log/journal
    rm -f /var/lib/man-db/auto-update # Indexing the manuals takes longer than dpkg.
    mkdir /var/log/journal
    : >/etc/fstab
    echo "$name" >/etc/hostname
    echo "127.0.0.1 localhost $name" >/etc/hosts
    tr -d - </proc/sys/kernel/random/uuid >/etc/machine-id
    ln -sf /dev/null /etc/tmpfiles.d/tmp.conf
    for unit in getty.target timers.target systemd-journald-audit.socket \
        systemd-binfmt.service proc-sys-fs-binfmt_misc.automount \
        systemd-modules-load.service systemd-sysctl.service systemd-udevd.service \
        systemd-udev-trigger.service systemd-random-seed.service systemd-repart.service \
        systemd-remount-fs.service systemd-firstboot.service dev-hugepages.mount \
        sys-fs-fuse-connections.mount sys-kernel-config.mount sys-kernel-debug.mount \
        sys-kernel-tracing.mount; do
        ln -sf /dev/null "/etc/systemd/system/$unit"
    done
    [ ! -e /lab/image ] || cp -r /lab/image/. /
    [ ! -e /lab/install ] || sh -eu /lab/install
    touch /etc/lab-installed
fi

echo ready
read -r _ # The network is plugged in.

# In a container, systemd-shutdown leaves file systems, swap and loop devices alone,
# and reboot(2) in a PID namespace ends only that namespace.
exec env -i container=lab setpriv \
    --bounding-set -sys_module,-sys_time,-sys_rawio,-syslog,-audit_control,-audit_read \
    /lib/systemd/systemd --unit=multi-user.target >/dev/null 2>&1 </dev/null
