- name: Install the package
  ansible.builtin.command:
    argv: [sh, -c, "{{ lookup('ansible.builtin.file', 'install.sh') }}", install, "{{ _constellation_deb }}"]
  when: "'package' in _constellation_outdated"
  changed_when: true

# It fails if the new program does not run, or rejects the configuration.
- name: Write the configuration
  ansible.builtin.command:
    cmd: constellation config merge - --json
    stdin: "{{ constellation_config | to_json }}"
  register: _constellation_merge
  changed_when: _constellation_merge.rc == 0 and (_constellation_merge.stdout | from_json).changed | length > 0
