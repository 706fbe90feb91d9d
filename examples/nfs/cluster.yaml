# An NFS server on n1 or n2, with ext4 on a disk that DRBD replicates between them.
# Set up the disk first, and add your fence devices: docs/howto/serve-nfs.md

resources:
  drbd:
    agent: ocf:linbit:drbd
    params: {drbd_resource: data}
  files:
    agent: ocf:heartbeat:Filesystem
    params: {device: /dev/drbd0, directory: /srv/nfs, fstype: ext4}
  server:
    agent: ocf:heartbeat:nfsserver
    # The clients' locks move with the disk.
    params: {nfs_shared_infodir: /srv/nfs/state}
  export:
    agent: ocf:heartbeat:exportfs
    params: {directory: /srv/nfs/export, clientspec: 203.0.113.0/24, options: "rw,sync", fsid: "1"}
  address:
    agent: clusterd:VIP
    params: {ip: 203.0.113.10}

groups:
  # The address is last, so that no client reaches a server without the export.
  nfs: {members: [files, server, export, address]}

clones:
  disk: {resource: drbd, promotable: true, notify: true}

constraints:
  colocation:
    - {resource: nfs, with: disk, with-role: promoted}
  order:
    - {first: disk, first-action: promote, then: nfs, then-action: start}
