- name: Would add the host
  ansible.builtin.debug:
    msg: "would {{ 'found' if inventory_hostname == _constellation_cluster.founder else 'join' }} the cluster"
  changed_when: true
  when: ansible_check_mode

- name: Add the host
  when: not ansible_check_mode
  block:
    - name: Install and configure
      ansible.builtin.import_tasks: install.yml

    - name: Found the cluster
      ansible.builtin.command:
        argv: "{{ ['constellation', 'init', '--no-invite'] + _constellation_place_flags + _constellation_setup_flags }}"
      when: inventory_hostname == _constellation_cluster.founder
      changed_when: true

    # Hosts that join after this start with the settings, and need no restart for them.
    - name: Give the new cluster its settings
      ansible.builtin.include_tasks: settings.yml
      when: inventory_hostname == _constellation_cluster.founder and constellation_settings | length > 0

    - name: Join the cluster
      ansible.builtin.import_tasks: join.yml
      when: inventory_hostname != _constellation_cluster.founder

    - name: See what is still outdated
      ansible.builtin.import_tasks: compare.yml
