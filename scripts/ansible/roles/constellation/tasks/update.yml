# Finds out on all hosts at once what there is to do, and then does it on one at a time.

- name: Note whether there is an agent to ask
  ansible.builtin.set_fact:
    _constellation_can_ask: >-
      {{ not ansible_check_mode or (_constellation_host.state == 'running' and inventory_hostname not in _constellation_cluster.newcomers) }}

# An earlier release may not know the settings or the flags. Its host needs a turn anyway.
- name: Find out what would change
  when: _constellation_can_ask and _constellation_outdated | length == 0
  block:
    - name: Compare the configuration
      ansible.builtin.command:
        cmd: constellation config merge - --json --dry-run
        stdin: "{{ constellation_config | to_json }}"
      when: constellation_config | length > 0
      register: _constellation_merge
      changed_when: false
      check_mode: false

    - name: Compare the agent with its settings
      ansible.builtin.import_tasks: pending.yml

    - name: Compare the set-up
      ansible.builtin.command:
        argv: "{{ ['constellation', 'setup', '--json', '--dry-run'] + _constellation_setup_flags }}"
      when: _constellation_merge is skipped or (_constellation_merge.stdout | from_json).changed | length == 0
      register: _constellation_setup_plan
      changed_when: false
      check_mode: false

- name: Note what the host needs a turn for
  ansible.builtin.set_fact:
    _constellation_reasons: >-
      {%- if not _constellation_can_ask -%}
      {{ [] }}
      {%- elif _constellation_outdated -%}
      {{ [{'package': 'install the package', 'process': 'restart with the installed program', 'turn': 'finish the last turn'}[_constellation_outdated[0]]] }}
      {%- elif _constellation_setup_plan is skipped -%}
      {{ ['change ' ~ (_constellation_merge.stdout | from_json).changed | join(', ')] }}
      {%- else -%}
      {%- set setup = _constellation_setup_plan.stdout | from_json -%}
      {{ (['restart for ' ~ _constellation_pending | join(', ')] if _constellation_pending else []) + (setup.lines if setup.changed else []) }}
      {%- endif -%}
    _constellation_place: >-
      {{ 'first' if 'turn' in _constellation_outdated else 'last' if _constellation_host.raft.role | default('') == 'leader' else 'between' }}

- name: Say what the host needs a turn for
  ansible.builtin.debug:
    msg: "{{ _constellation_reasons }}"
  when: _constellation_reasons | length > 0
  changed_when: ansible_check_mode

# Ansible runs includes that differ in their loop variable one after the other. So each host gets one of its own.
- name: Finish the turn that an earlier run has left
  ansible.builtin.include_tasks: turn.yml
  loop: ["{{ inventory_hostname }}"]
  loop_control: { loop_var: _constellation_turn }
  when: not ansible_check_mode and _constellation_reasons | length > 0 and _constellation_place == 'first'

- name: Take turns
  ansible.builtin.include_tasks: turn.yml
  loop: ["{{ inventory_hostname }}"]
  loop_control: { loop_var: _constellation_turn }
  when: not ansible_check_mode and _constellation_reasons | length > 0 and _constellation_place == 'between'

- name: Take the last turn, as the leader
  ansible.builtin.include_tasks: turn.yml
  loop: ["{{ inventory_hostname }}"]
  loop_control: { loop_var: _constellation_turn }
  when: not ansible_check_mode and _constellation_reasons | length > 0 and _constellation_place == 'last'
