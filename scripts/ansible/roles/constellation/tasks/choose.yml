# Decides who founds, who invites and who joins. A second cluster beside the first would split keys and locks, so in doubt it fails.

# The first host asks for all. With run_once, a host that cannot be reached would end the play.
- name: Ask the hosts of the group that are not in this run
  ansible.builtin.command:
    argv: [sh, -c, "{{ lookup('ansible.builtin.file', 'survey.sh') }}"]
  delegate_to: "{{ item }}"
  loop: >-
    {{ groups[constellation_group] | difference(ansible_play_batch)
       if inventory_hostname == ansible_play_batch[0]
       and (constellation_replace | bool or 'new' in ansible_play_batch | map('extract', hostvars, ['_constellation_host', 'state']))
       else [] }}
  register: _constellation_others
  ignore_unreachable: true
  any_errors_fatal: false
  failed_when: false
  changed_when: false
  check_mode: false

- name: Weigh the answers
  ansible.builtin.set_fact:
    _constellation_cluster: "{{ lookup('ansible.builtin.template', 'cluster.yml.j2') | from_yaml }}"
  vars:
    others: "{{ hostvars[ansible_play_batch[0]]._constellation_others.results | default([]) }}"
  run_once: true

- name: Check that there is one cluster, or surely none
  ansible.builtin.fail:
    msg: "{{ _constellation_cluster.problem }}"
  when: _constellation_cluster.problem | length > 0
  run_once: true
