# The cluster is without these hosts already, so they need no turn. That also mends a host on which an upgrade has failed.
- name: Would start the agent
  ansible.builtin.debug:
    msg: would start the agent
  changed_when: true
  when: ansible_check_mode

- name: Bring the member back
  when: not ansible_check_mode
  block:
    - name: Install and configure
      ansible.builtin.import_tasks: install.yml

    - name: Start the agent
      ansible.builtin.systemd:
        name: constellation
        state: restarted
        enabled: true

    - name: Look at the host again
      ansible.builtin.import_tasks: survey.yml

    - name: See what is still outdated
      ansible.builtin.import_tasks: compare.yml
