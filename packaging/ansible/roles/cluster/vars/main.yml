# Groups, unlike the play's lists of hosts, do not shrink with --limit, serial or a failure.
_clusterd_witnesses: "{{ groups[clusterd_witnesses] if clusterd_witnesses else [] }}"
_clusterd_listed: "{{ groups[clusterd_members] + _clusterd_witnesses }}"
_clusterd_sponsor: "{{ _clusterd_plan.sponsor }}"

_clusterd_format: "{{ clusterd_package | splitext | last }}"
_clusterd_file: /var/cache/clusterd{{ _clusterd_format }}
# The modules for dnf and zypper would install an unsigned file only with all signature checks off.
_clusterd_commands:
  .deb:
    compare: >-
      test "$(dpkg-deb --field {{ _clusterd_file }} Version) installed"
      = "$(dpkg-query --show --showformat='${Version} ${db:Status-Status}' clusterd)"
    is_older: >-
      dpkg --compare-versions "$(dpkg-deb --field {{ _clusterd_file }} Version)"
      lt "$(dpkg-query --show --showformat='${Version}' clusterd)"
    install: >-
      DEBIAN_FRONTEND=noninteractive apt-get install --yes -o DPkg::Lock::Timeout=60 {{ _clusterd_file }}
  .rpm:
    compare: rpm --query "$(rpm --query --package {{ _clusterd_file }})"
    is_older: LC_ALL=C rpm --upgrade --test --nodeps {{ _clusterd_file }} 2>&1 | grep -q 'which is newer than'
    install: >-
      if command -v dnf; then dnf install --assumeyes {{ _clusterd_file }};
      else zypper --non-interactive install --allow-unsigned-rpm {{ _clusterd_file }}; fi
