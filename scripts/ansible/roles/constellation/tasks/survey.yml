- name: Ask the host what it is
  ansible.builtin.command:
    argv: [sh, -c, "{{ lookup('ansible.builtin.file', 'survey.sh') }}"]
  register: _constellation_survey
  changed_when: false
  check_mode: false

- name: Note the answer
  ansible.builtin.set_fact:
    _constellation_host: "{{ _constellation_survey.stdout | from_json }}"
