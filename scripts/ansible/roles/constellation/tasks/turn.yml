# What may restart the agent. One host runs this at a time, and a failure ends the run.
- name: Take the turn of {{ _constellation_turn }}
  any_errors_fatal: true
  block:
    - name: Wait until the cluster can spare the host
      ansible.builtin.import_tasks: wait.yml
      when: not constellation_force | bool

    # After a failure or an interruption, the next run begins with this host, and so goes no further than this one did.
    - name: Mark the turn as unfinished
      ansible.builtin.file:
        path: "{{ _constellation_turn_file }}"
        state: touch
        mode: "0644"

    # The package restarts the agent, unless /etc/default/constellation forbids it or the configuration is wrong for it.
    - name: Install and configure
      ansible.builtin.import_tasks: install.yml

    - name: See which program runs now
      ansible.builtin.import_tasks: compare.yml

    - name: Reload the agent
      ansible.builtin.command: constellation reload --json
      when: "'process' not in _constellation_outdated"
      register: _constellation_reload
      # With a bad service file it reloads all the rest, and ends with 1.
      failed_when: _constellation_reload.stdout == ''
      changed_when: false

    - name: See what the reload has left
      ansible.builtin.import_tasks: pending.yml
      when: "'process' not in _constellation_outdated"

    - name: Restart the agent
      ansible.builtin.systemd:
        name: constellation
        state: restarted
      when: "'process' in _constellation_outdated or _constellation_pending | length > 0"

    - name: Wait until the host is back
      ansible.builtin.import_tasks: wait.yml

    - name: Set the host up
      ansible.builtin.command:
        argv: "{{ ['constellation', 'setup', '--json'] + _constellation_setup_flags }}"
      register: _constellation_setup_result
      changed_when: _constellation_setup_result.rc == 0 and (_constellation_setup_result.stdout | from_json).changed

    - name: Check that the agent keeps running
      ansible.builtin.shell: |
        run() { systemctl show --property InvocationID --property ActiveState constellation; }
        before=$(run)
        sleep {{ constellation_settle | int }}
        systemctl is-active --quiet constellation && [ "$(run)" = "$before" ] && exit
        echo 'The agent did not keep running: see journalctl -u constellation' >&2
        exit 1
      changed_when: false

    - name: Wait until the cluster is healthy
      ansible.builtin.import_tasks: wait.yml
      when: _constellation_setup_result is changed

    - name: Mark the turn as finished
      ansible.builtin.file:
        path: "{{ _constellation_turn_file }}"
        state: absent

    - name: Note that it is up to date
      ansible.builtin.set_fact:
        _constellation_outdated: []
