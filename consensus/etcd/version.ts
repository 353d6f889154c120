/** The first patch release of 3.4, 3.5 and 3.6 whose linearizable reads are never stale. */
const FIRST_SOUND_PATCH: Readonly<Record<number, number>> = { 4: 42, 5: 28, 6: 9 }

/** Whether this version of etcd has known faults that break locks. One that cannot be read counts as old. */
export function isOldVersion(version: string): boolean {
  const [major = 0, minor = 0, patch = 0] = /^(\d+)\.(\d+)\.(\d+)/.exec(version)?.slice(1).map(Number) ?? []
  if (major !== 3) return major < 3
  return minor < 4 || patch < (FIRST_SOUND_PATCH[minor] ?? 0)
}

/** Why an old version is refused. */
export function oldVersionProblem(version: string): string {
  return (
    `version ${version} can give stale reads, so that a lock may have two holders; ` +
    'upgrade to 3.4.42, 3.5.28, 3.6.9 or a later patch release, or set etcd.allow_old_version'
  )
}
