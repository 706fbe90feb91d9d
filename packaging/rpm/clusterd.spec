# scripts/package stages the files in _topdir, and defines the macros clusterd_*.

# The files are final: strip, compile and rewrite nothing.
%global __os_install_post %{nil}
%global debug_package %{nil}
%global _build_id_links none
%global _binary_payload w1.xzdio
%global _binary_filedigest_algorithm 8
# For a reproducible build.
%global _buildhost reproducible
%global use_source_date_epoch_as_buildtime 1
%global clamp_mtime_to_source_date_epoch 1

Name: clusterd
Version: %{clusterd_version}
Release: 1
Summary: High-availability cluster resource manager
License: Apache-2.0
AutoReqProv: no
Requires: libc.so.6(GLIBC_2.28)(64bit), libstdc++.so.6()(64bit)
Requires: systemd, (dbus or dbus-1)
Recommends: ca-certificates, haproxy, (iproute or iproute2), nftables

%description
clusterd keeps virtual IP addresses, load balancers, systemd units and
anything with an OCF agent running on a small cluster.

The package includes Python, its libraries and the web interface.

%install
cp -al %{_topdir}/stage/. %{buildroot}

%pre -f %{clusterd_scripts}/preinst

%post -f %{clusterd_scripts}/postinst

%preun -f %{clusterd_scripts}/prerm

%postun -f %{clusterd_scripts}/postrm

%files -f %{_topdir}/files
