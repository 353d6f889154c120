_constellation_deb: /var/cache/constellation.deb
_constellation_turn_file: /var/cache/constellation.turn
_constellation_package: "{{ constellation_packages[_constellation_host.architecture] | default({}, true) }}"

_constellation_place_flags: >-
  {{ (['--node', constellation_node | string] if constellation_node is defined else [])
     + (['--advertise', constellation_advertise] if constellation_advertise is defined else []) }}

# Those that `join` has too.
_constellation_host_flags: >-
  {{ (['--docker'] if constellation_setup.docker | default(false) | bool else [])
     + (['--projects'] if constellation_setup.projects | default(false) | bool else [])
     + (['--project-addresses'] if constellation_setup.project_addresses | default(false) | bool else [])
     + (['--traefik'] if constellation_setup.traefik | default(false) | bool else [])
     + (['--bridge'] if constellation_setup.bridge | default(false) | bool else [])
     + (['--traefik-image', constellation_setup.traefik_image] if constellation_setup.traefik_image | default('') else []) }}

_constellation_setup_flags: >-
  {{ _constellation_host_flags
     + (['--access'] if constellation_setup.access | default(false) | bool else [])
     + (['--address', constellation_setup.address] if constellation_setup.address | default('') else [])
     + (['--domain', constellation_setup.domain] if constellation_setup.domain | default('') else []) }}

# Each name, and then its value as a variable would have it.
_constellation_settings_words: >-
  {%- set words = [] -%}
  {%- for name, value in constellation_settings.items() if value is not none -%}
    {%- if value is mapping -%}
      {%- set text = value.items() | map('join', '=') | join(',') -%}
    {%- elif value is sequence and value is not string -%}
      {%- set text = value | join(',') -%}
    {%- else -%}
      {%- set text = value | lower if value is boolean else value | string -%}
    {%- endif -%}
    {%- set _ = words.extend([name, text]) -%}
  {%- endfor -%}
  {{ words }}
_constellation_unset_names: "{{ constellation_settings | dict2items | selectattr('value', 'none') | map(attribute='key') | list }}"

_constellation_pending: "{{ _constellation_rows.stdout | from_json | selectattr('untilRestart', 'defined') | map(attribute='name') | list }}"
