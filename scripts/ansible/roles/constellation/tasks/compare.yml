- name: Compare the package with the installed and the running program
  ansible.builtin.command:
    argv: [sh, -c, "{{ lookup('ansible.builtin.file', 'compare.sh') }}", compare, "{{ _constellation_deb }}", "{{ _constellation_turn_file }}"]
  when: not ansible_check_mode or not (_constellation_copy is changed or _constellation_download is changed)
  register: _constellation_comparison
  changed_when: false
  check_mode: false

# Under --check a new package is not on the host, and counts as different.
- name: Note what is outdated
  ansible.builtin.set_fact:
    _constellation_outdated: "{{ _constellation_comparison.stdout_lines | default(['package']) }}"
