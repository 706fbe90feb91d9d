- name: Look for clusterd
  clusterd.ha.clusterd_membership:
  register: _clusterd_before

- name: Require a package
  ansible.builtin.fail:
    msg: clusterd is not installed on {{ inventory_hostname }}; set clusterd_package
  when: _clusterd_before.clusterctl == '' and clusterd_package == ''

# A fresh host may lack the package lists, and the library with which Ansible previews APT.
- name: Preview the first installation
  ansible.builtin.debug:
    msg: would install {{ clusterd_package }}
  changed_when: true
  when: _clusterd_before.clusterctl == '' and _clusterd_before.is_check_mode
  register: _clusterd_preview

- name: Install the packages
  when: _clusterd_preview is skipped
  block:
    - name: Find the package manager
      ansible.builtin.setup:
        gather_subset: ["!all", "!min", pkg_mgr]
      when: ansible_facts.pkg_mgr is not defined

    - name: Update APT's package lists before the first installation
      ansible.builtin.apt:
        update_cache: true
      when: _clusterd_before.clusterctl == '' and ansible_facts.pkg_mgr == 'apt'

    - name: Install from the repositories
      ansible.builtin.package:
        name: "{{ names }}"
      when: names | length > 0
      register: _clusterd_repositories
      vars:
        names: >-
          {{ ([] if inventory_hostname in _clusterd_witnesses else clusterd_extra_packages)
          + ([] if clusterd_package == '' or _clusterd_format in _clusterd_commands else [clusterd_package]) }}

    - name: Install from a file
      when: _clusterd_format in _clusterd_commands
      block:
        - name: Copy the package
          ansible.builtin.copy:
            src: "{{ clusterd_package }}"
            dest: "{{ _clusterd_file }}"
            mode: "0644"
          diff: false
          register: _clusterd_copy

        - name: Compare it with the installed version
          ansible.builtin.shell: "{{ _clusterd_commands[_clusterd_format].compare }}"
          check_mode: false
          changed_when: _clusterd_comparison.rc != 0
          failed_when: false
          register: _clusterd_comparison

        # dnf would install it, and an older daemon cannot read a finalized log.
        - name: Find out whether it is older
          ansible.builtin.shell: "{{ _clusterd_commands[_clusterd_format].is_older }}"
          when:
            - _clusterd_comparison is changed
            - not (_clusterd_before.is_check_mode and _clusterd_copy is changed)  # The host lacks the file.
          check_mode: false
          changed_when: false
          failed_when: false
          register: _clusterd_older

        - name: Refuse a downgrade
          ansible.builtin.fail:
            msg: >-
              {{ clusterd_package }} is older than the clusterd on {{ inventory_hostname }}. Set clusterd_package to the newer file,
              or go back by hand as /usr/share/doc/clusterd/docs/howto/upgrade.md describes
          when: _clusterd_older.rc | default(1) == 0

        - name: Install the package
          ansible.builtin.shell: "{{ _clusterd_commands[_clusterd_format].install }}"
          when: _clusterd_comparison is changed

    # A member's daemon may have been stopped on purpose.
    - name: Start clusterd on a host that is in no cluster
      ansible.builtin.systemd:
        name: clusterd
        state: started
        enabled: true
      when: _clusterd_before.answer.state in ['empty', 'unstarted']

    # The daemon of an older image could not join a newer cluster, or would found an old one.
    - name: Reload clusterd on a host that is in no cluster and has a new package
      ansible.builtin.systemd:
        name: clusterd
        state: reloaded
      when:
        - _clusterd_before.answer.state == 'empty' and _clusterd_before.clusterctl != ''
        - _clusterd_repositories is changed or _clusterd_comparison is changed
