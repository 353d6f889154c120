# The conditions of a rolling reboot: this node has caught up with a leader, and all others and their services are well.
- name: Wait for a healthy cluster
  ansible.builtin.command:
    argv: "{{ ['constellation', 'reboot', '--status', '--json'] + ['--ignore'] | product(constellation_ignore) | flatten }}"
  register: _constellation_health
  until: _constellation_health.rc == 0 and (_constellation_health.stdout | from_json).waitingFor | length == 0
  retries: "{{ [constellation_timeout | int // 3, 1] | max }}"
  delay: 2
  changed_when: false
