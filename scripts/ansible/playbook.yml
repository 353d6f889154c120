# ansible-playbook -i inventory.yml playbook.yml
# The role takes one host at a time where it has to, so the play needs no `serial`.
- name: Run a Constellation cluster
  hosts: constellation
  become: true
  gather_facts: false
  roles:
    - constellation
