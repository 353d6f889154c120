- name: Check that the role can serve this host
  ansible.builtin.fail:
    msg: "{{ problem }}"
  when: problem is truthy
  vars:
    given: "{{ _constellation_package.keys() | sort }}"
    problem: >-
      {%- if inventory_hostname not in groups[constellation_group] | default([]) -%}
      {{ inventory_hostname }} is not in the group "{{ constellation_group }}". Set constellation_group to the group of its cluster.
      {%- elif _constellation_host.obstacle -%}
      The role cannot serve {{ inventory_hostname }}: {{ _constellation_host.obstacle }}. See docs/reference/packages.md.
      {%- elif given not in [['file'], ['checksum', 'url']] or not _constellation_package.values() | list is all -%}
      constellation_packages.{{ _constellation_host.architecture }} needs either "file", or "url" and "checksum".
      There are packages for amd64 and arm64.
      {%- endif -%}

- name: Copy the package
  ansible.builtin.copy:
    src: "{{ _constellation_package.file }}"
    dest: "{{ _constellation_deb }}"
    mode: "0644"
  when: "'file' in _constellation_package"
  register: _constellation_copy

- name: Download the package
  ansible.builtin.get_url:
    url: "{{ _constellation_package.url }}"
    checksum: "{{ _constellation_package.checksum }}"
    dest: "{{ _constellation_deb }}"
    mode: "0644"
  when: "'url' in _constellation_package"
  register: _constellation_download

- name: Compare it with what is installed
  ansible.builtin.import_tasks: compare.yml
