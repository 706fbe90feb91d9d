# One host runs this file for its whole cluster.

- name: Ask every listed host whether it is in a cluster
  clusterd.ha.clusterd_membership:
    wait: 10
  delegate_to: "{{ item }}"
  loop: "{{ _clusterd_listed }}"
  ignore_unreachable: true
  any_errors_fatal: false  # It applies even to an ignored host, and the next task must name the step.
  failed_when: false
  register: _clusterd_answers

- name: Decide what to do
  clusterd.ha.clusterd_plan:
    cluster: "{{ clusterd_name }}"
    config: "{{ clusterd_config }}"
    listed: "{{ _clusterd_listed }}"
    witnesses: "{{ _clusterd_witnesses }}"
    results: "{{ _clusterd_answers.results }}"
  register: _clusterd_plan

- name: Show the steps
  ansible.builtin.debug:
    msg: "{{ _clusterd_plan.steps }}"
  when: _clusterd_plan.steps | length > 0

- name: Found the cluster
  ansible.builtin.command:
    argv: "{{ [_clusterd_sponsor.clusterctl, 'cluster', 'init', '--cluster=' ~ clusterd_name] + _clusterd_sponsor.options }}"
  delegate_to: "{{ _clusterd_sponsor.host }}"
  when: _clusterd_plan.is_founding and not _clusterd_before.is_check_mode

- name: Join the other hosts
  ansible.builtin.include_tasks: join.yml
  loop: "{{ _clusterd_plan.joiners }}"
  loop_control:
    loop_var: _clusterd_joiner
    label: "{{ _clusterd_joiner.host }}"
  when: not _clusterd_before.is_check_mode

- name: Configure the cluster
  when: _clusterd_plan.may_configure and clusterd_config != ''
  delegate_to: "{{ _clusterd_sponsor.host }}"
  vars:
    builds: "{{ (_clusterd_builds.stdout | from_json).builds | default([]) | selectattr('name', 'eq', _clusterd_sponsor.node) | list }}"
    # An old daemon with new agents accepts what the nodes with old agents cannot run.
    is_upgrading: "{{ builds | length > 0 and builds[0].running.daemon != builds[0].installed }}"
  block:
    - name: Ask whether the daemon runs the installed build
      ansible.builtin.command:
        argv: ["{{ _clusterd_sponsor.clusterctl }}", cluster, upgrade, status, --output=json]
      check_mode: false
      changed_when: false
      failed_when: _clusterd_builds.rc not in [0, 10]
      register: _clusterd_builds

    - name: Apply the configuration
      clusterd.ha.clusterd_config:
        content: "{{ clusterd_config }}"
        message: Ansible role clusterd.ha.cluster
        wait: "{{ clusterd_wait }}"
      check_mode: "{{ _clusterd_before.is_check_mode or is_upgrading | bool }}"
      register: _clusterd_applied

    - name: Refuse a change in the middle of an upgrade
      ansible.builtin.fail:
        msg: >-
          The configuration was not applied, because {{ _clusterd_sponsor.host }} has a new package, but still runs the old build.
          Install the package on every host, run `clusterctl cluster upgrade apply` on one, and run the playbook again
      when: is_upgrading | bool and _clusterd_applied is changed
