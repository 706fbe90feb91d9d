# no_log keeps the token out of Ansible's output and the hosts' journals, and stdin keeps
# it out of the process list. no_log also hides errors, so a task of its own reports them.

- name: Create a token for {{ _clusterd_joiner.host }}
  ansible.builtin.command:
    argv: "{{ [_clusterd_sponsor.clusterctl, 'cluster', 'token', '--valid-for=5min'] + (['--witness'] if _clusterd_joiner.is_witness else []) }}"
  delegate_to: "{{ _clusterd_sponsor.host }}"
  no_log: true
  failed_when: false
  register: _clusterd_token

- name: Join {{ _clusterd_joiner.host }}
  ansible.builtin.command:
    argv: "{{ [_clusterd_joiner.clusterctl, 'cluster', 'join', '-'] + _clusterd_joiner.options }}"
    stdin: "{{ _clusterd_token.stdout }}"
  delegate_to: "{{ _clusterd_joiner.host }}"
  when: _clusterd_token.rc == 0
  no_log: true
  failed_when: false
  register: _clusterd_join

- name: Check the result of the join
  ansible.builtin.fail:
    msg: "{{ _clusterd_joiner.host }} has not joined: {{ result.stderr | default('') or result.msg }}"
  when: result.rc != 0
  vars:
    result: "{{ _clusterd_token if _clusterd_join is skipped else _clusterd_join }}"

# Not `clusterctl wait --for online`: the configuration may put the node in standby.
- name: Wait for contact on the cluster port with {{ _clusterd_joiner.host }}
  ansible.builtin.command:
    argv: ["{{ _clusterd_sponsor.clusterctl }}", node, show, "{{ _clusterd_joiner.node }}", --output=json]
  delegate_to: "{{ _clusterd_sponsor.host }}"
  changed_when: false
  register: _clusterd_node
  until: _clusterd_node.rc == 0 and (_clusterd_node.stdout | from_json).member_state == 'online'
  retries: "{{ [clusterd_wait | int, 1] | max }}"
  delay: 1
