import type { Wording } from '../model/errors.ts'

/**
 * The kinds of notes in a deploy's plan, and when the plan's short form shows them:
 *
 * - `once`: the note describes the Compose files or the cluster, so it is shown when it is new or has changed.
 * - `always`: the note describes what this deploy does or fails to do.
 * - `data`: as `always`, and the note is shown among the risks to data.
 */
export const NOTE_KINDS = {
  'absent-folder': 'once',
  'address-firewall': 'once',
  'address-hosts': 'once',
  'address-pools': 'always',
  'address-resolver': 'once',
  'auto-update-ends': 'always',
  'auto-update-exempt': 'once',
  'auto-update-idle': 'once',
  'backup-method': 'always',
  'backup-risk': 'data',
  'bound-address': 'once',
  'closed-route': 'always',
  'cluster-middleware': 'once',
  'cluster-name': 'once',
  'data-change': 'data',
  'declared-subnet': 'once',
  'default-rule': 'once',
  'differing-file': 'data',
  'docker-socket': 'once',
  'domain-ends': 'always',
  'domain-taken': 'once',
  'earlier-recipient': 'always',
  'empty-password': 'once',
  'empty-variable': 'once',
  'external-network': 'once',
  'failed-image': 'always',
  'failure-action': 'once',
  'file-provider': 'once',
  'file-server': 'once',
  'following-ends': 'always',
  'foreign-container': 'once',
  'former-cluster': 'data',
  'found-data': 'data',
  'guard-not-kept': 'always',
  'health-interval': 'once',
  'host-network': 'once',
  'host-variable': 'once',
  'idle-profile': 'once',
  'idle-schedule': 'once',
  'idle-strategy': 'always',
  'ignored-key': 'once',
  'ignored-variable': 'always',
  'ipv4-only': 'once',
  'kept-host': 'once',
  'labelled-domain': 'once',
  'live-folder': 'always',
  'login-bypass': 'once',
  'middleware-ends': 'always',
  'moved-folder': 'data',
  'missing-copies': 'always',
  ndots: 'once',
  'network-mode': 'once',
  'no-https': 'once',
  'no-traefik': 'always',
  'older-member': 'once',
  'once-restarts': 'once',
  'outside-file': 'once',
  'overwritten-edit': 'always',
  'own-address': 'once',
  'own-proxy': 'once',
  'own-updater': 'once',
  'passed-tls': 'once',
  'path-at-root': 'once',
  'plain-compose': 'always',
  'plain-http': 'once',
  'pool-risk': 'data',
  'port-ends': 'always',
  'private-file': 'once',
  privilege: 'once',
  'proxy-network': 'once',
  'published-port': 'once',
  'republished-port': 'always',
  'restart-policy': 'once',
  'restored-copy': 'once',
  'router-taken': 'always',
  'same-rule': 'once',
  'served-database': 'once',
  'service-taken': 'always',
  'shared-name': 'once',
  'shipped-file': 'once',
  'shipped-log': 'once',
  'short-of-memory': 'once',
  'skipped-file': 'once',
  'source-bind': 'once',
  'standby-without-data': 'once',
  'start-period': 'once',
  'stays-encrypted': 'once',
  'stops-first': 'once',
  'suffixed-name': 'once',
  'time-zone': 'once',
  'traefik-port': 'once',
  typography: 'once',
  'unfit-host': 'always',
  'unprotected-rule': 'always',
  'unknown-word': 'always',
  unpolled: 'once',
  'unpublished-port': 'once',
  'unread-file': 'once',
  'unread-settings': 'always',
  'unseen-image': 'once',
  'unset-variable': 'once',
  'unused-folder': 'data',
  'was-stopped': 'always',
  'working-directory': 'once',
} as const

export type NoteKind = keyof typeof NOTE_KINDS

/** The fields by which a deploy's plan merges similar warnings into one. */
export interface NoteTopic {
  readonly kind: NoteKind
  /** What a warning is about, such as a service name in quotes, for merging it with similar ones. Warnings without it are joined in full. */
  readonly subject?: string
  /** A shorter text of the warning for the plan's short form, if its message and remedy say more than most users need. */
  readonly brief?: Wording
}

/** Tells when the short form of a deploy's plan shows a note. A kind of note that this release does not know is never hidden. */
export function showingOf({ kind = '' }: { readonly kind?: string }): (typeof NOTE_KINDS)[NoteKind] {
  return Object.hasOwn(NOTE_KINDS, kind) ? NOTE_KINDS[kind as NoteKind] : 'always'
}

/** Tells whether a note in a deploy's plan says that the uploaded files differ, or may differ, from the files that the services read. */
export function isAboutDifference({ kind = '' }: { readonly kind?: string }): boolean {
  return ['absent-folder', 'differing-file', 'live-folder', 'skipped-file', 'unused-folder'].includes(kind)
}
