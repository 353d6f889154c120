- name: Ask which settings wait for a restart
  ansible.builtin.command: constellation config show --changed --json
  register: _constellation_rows
  changed_when: false
  check_mode: false
