# Sets access control up from nothing. After the third task, Ansible has only the token of its own policy.
- hosts: localhost
  connection: local
  gather_facts: false
  tasks:
    - name: bootstrap
      community.general.consul_acl_bootstrap: { port: "{{ http }}" }
      register: first
    - name: own policy
      community.general.consul_policy:
        { port: "{{ http }}", token: "{{ first.result.SecretID }}", name: ansible, rules: "{{ own_rules }}" }
    - name: own token
      community.general.consul_token: { port: "{{ http }}", token: "{{ first.result.SecretID }}", policies: [{ name: ansible }] }
      register: own
    - name: bootstrap again
      community.general.consul_acl_bootstrap: { port: "{{ http }}" }
    - name: policy
      community.general.consul_policy: &policy
        { port: "{{ http }}", token: "{{ own.token.SecretID }}", name: shop, rules: "{{ shop_rules }}" }
    - name: policy again
      community.general.consul_policy: *policy
      register: made
    - name: token
      community.general.consul_token: &token
        port: "{{ http }}"
        token: "{{ own.token.SecretID }}"
        accessor_id: 07a7de84-c9c7-448a-99cc-beaf682efd21
        # Given a name, this release of the module never finds the token unchanged.
        policies: [{ id: "{{ made.policy.ID }}" }]
      register: shop
    - name: token again
      community.general.consul_token: *token
    - name: change the token
      community.general.consul_token: { <<: *token, description: web shop }
    - name: use the token
      community.general.consul_kv: { port: "{{ http }}", token: "{{ shop.token.SecretID }}", key: shop/a, value: v }
    - name: delete the token
      community.general.consul_token: { <<: *token, state: absent }
    - name: delete the policy
      community.general.consul_policy: { <<: *policy, state: absent }
