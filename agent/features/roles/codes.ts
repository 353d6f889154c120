import { findingsOf } from '../../findings/finding.ts'

/** What can be wrong with the roles of databases, and with forming their sets. */
export const ROLES_CODES = {
  'role-label': {
    check: 'services',
    severity: 'warn',
    meaning:
      '`constellation.role` or `constellation.replicate` has a value that the agent does not know, and is ignored.',
    remedy: 'Correct the label or tag.',
  },
  'role-login': {
    check: 'services',
    severity: 'fail',
    meaning: 'A database does not let the agent in, so it gets neither the tag `primary` nor `replica`.',
    remedy:
      'Put its login into the file of its service in `providers.roles.login_dir`. The agent reads it within seconds.',
  },
  'replication-blocked': {
    check: 'services',
    severity: 'warn',
    meaning:
      'A set is not formed, or a copy is not added to it. The copy may have data, or an address that the others cannot reach.',
    remedy: 'Do what the finding says. `constellation roles SERVICE` shows the plan.',
    afterMs: 10_000,
  },
  'member-moved': {
    check: 'services',
    severity: 'warn',
    meaning:
      'The address of a member in its Redis or MongoDB set no longer leads to it. Open connections may hide that until they break.',
    remedy:
      'Undo the change of its port, tunnel or address, or follow "Moving a set" in the reference of roles. The agents move no member.',
  },
  'set-without-primary': {
    check: 'services',
    severity: 'fail',
    meaning: 'Members of a Redis or MongoDB set have moved, and no copy is the primary.',
    remedy:
      'Go back to the addresses that `constellation roles SERVICE` names, or follow "Moving a set" in the reference of roles.',
  },
} as const

/** Makes a finding with one of these codes. */
export const finding = findingsOf(ROLES_CODES)
