- name: Set the settings of the cluster
  ansible.builtin.command:
    argv: "{{ ['constellation', 'settings', 'set', '--json'] + (['--dry-run'] if ansible_check_mode else []) + ['--'] + _constellation_settings_words }}"
  when: _constellation_settings_words | length > 0
  run_once: true
  register: _constellation_set
  changed_when: _constellation_set.rc == 0 and (_constellation_set.stdout | from_json).changes | length > 0
  check_mode: false

- name: Unset the settings that are null
  ansible.builtin.command:
    argv: "{{ ['constellation', 'settings', 'unset', '--json'] + (['--dry-run'] if ansible_check_mode else []) + ['--'] + _constellation_unset_names }}"
  when: _constellation_unset_names | length > 0
  run_once: true
  register: _constellation_unset
  changed_when: _constellation_unset.rc == 0 and (_constellation_unset.stdout | from_json).changes | length > 0
  check_mode: false
