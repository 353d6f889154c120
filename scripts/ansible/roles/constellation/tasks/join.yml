# The token is worth the cluster key. It admits one host, goes to `join` on standard input, and is in no log.
- name: Make an invitation
  ansible.builtin.command: constellation invite --json --uses 1 --ttl 1h
  delegate_to: "{{ _constellation_cluster.inviter }}"
  register: _constellation_invitation
  changed_when: true
  failed_when: false
  no_log: true

- name: Redeem it
  ansible.builtin.command:
    argv: >-
      {{ ['constellation', 'join', '-', '--wait', constellation_timeout ~ 's'] + _constellation_place_flags + _constellation_host_flags
         + (['--replace'] if constellation_replace | bool else []) }}
    stdin: "{{ _constellation_invitation.stdout }}"
  vars:
    # Without it, Ansible writes the input of a module into a temporary file on the host.
    ansible_pipelining: true
    ansible_ssh_pipelining: true
  when: _constellation_invitation.rc == 0
  register: _constellation_join
  changed_when: true
  failed_when: false
  no_log: true

- name: Revoke the invitation of a host that has not joined
  ansible.builtin.command: constellation invite revoke {{ (_constellation_invitation.stdout | from_json).id }}
  delegate_to: "{{ _constellation_cluster.inviter }}"
  when: _constellation_invitation.rc == 0 and _constellation_join.rc != 0
  changed_when: true
  failed_when: false

# no_log has hidden the reason. The errors of these commands never hold a secret.
- name: Say why the host has not joined
  ansible.builtin.fail:
    msg: >-
      {{ (_constellation_join.stderr | default(_constellation_invitation.stderr))
         | replace('with --replace', 'with -e constellation_replace=true') | replace('with --node ', 'with constellation_node: ') }}
  when: _constellation_invitation.rc != 0 or _constellation_join.rc != 0
