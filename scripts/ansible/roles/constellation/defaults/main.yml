# meta/argument_specs.yml explains them.
constellation_group: constellation
constellation_setup: {}
constellation_config: {}
constellation_settings: {}
constellation_replace: false
constellation_timeout: 300
constellation_settle: 10
constellation_ignore: []
constellation_force: false
