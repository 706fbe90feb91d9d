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

- name: Apply the configuration
  clusterd.ha.clusterd_config:
    content: "{{ clusterd_config }}"
    message: Ansible role clusterd.ha.cluster
    wait: "{{ clusterd_wait }}"
  delegate_to: "{{ _clusterd_sponsor.host }}"
  when: _clusterd_plan.may_configure and clusterd_config != ''
