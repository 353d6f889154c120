# A host that cannot be reached drops out here, and the others go on. Every later failure ends the run.
- name: Look at the host
  ansible.builtin.import_tasks: survey.yml

- name: Bring all hosts into the cluster, and up to date
  any_errors_fatal: true
  block:
    - name: Fetch the package
      ansible.builtin.import_tasks: fetch.yml

    - name: Start members that are down
      ansible.builtin.include_tasks: start.yml
      when: _constellation_host.state == 'stopped'

    - name: Choose the cluster
      ansible.builtin.import_tasks: choose.yml

    - name: Add new hosts
      ansible.builtin.include_tasks: add.yml
      when: inventory_hostname in _constellation_cluster.newcomers

    - name: Update the members
      ansible.builtin.import_tasks: update.yml

    # They come after an upgrade, because a setting is refused until all voters know it.
    - name: Change the settings of the cluster
      ansible.builtin.include_tasks: settings.yml
      when: constellation_settings | length > 0 and _constellation_can_ask

    - name: Update the members for the new settings
      ansible.builtin.include_tasks: update.yml
      when: not ansible_check_mode and (_constellation_set | default({}) is changed or _constellation_unset | default({}) is changed)
