/* Chooses the one share that a run of CI plays. */
import { matchesGlob } from 'node:path'
import type { Part } from './shares.ts'

/** By folders, what the names of their tests in the shares contain. */
const TOPICS: Readonly<Record<string, RegExp>> = {
  'consensus/**': /consensus|etcd|two-hosts|node-faults/,
  'discovery/**': /mesh|\bnat\b|new-address|thirty|rented|healthy/,
  '{providers,agent/features}/certificates/**': /certificate|acme|http-01/,
  '{providers,agent/features}/floating-address/**': /floating-address|ports|--contender/,
  '{providers,agent/features}/projects/**': /project|daily|split|trust|stack|import|data-model|tester/,
  '{providers,agent/features}/sources/**': /sources|files/,
  '{providers,agent/features}/traefik/**': /traefik|login|route|--contender/,
  'providers/{pools,host-files,projects/data}/**': /standby|confirm|mounts|copiers|kernel|data-model/,
  'providers/{restic,host-files,projects/backups}/**': /backup|restic|database/,
  'test/{world,data-model}/**': /test\/world\//,
  'agent/ui/**': /page|browser|people/,
  '{systemd,scripts/package}/**': /packages\/|shutdown/,
}

/**
 * Returns one of the shares that have a changed test or a test of a changed folder, or one of all if there is none.
 * @param turn the number of commits in the history, by which those shares take turns
 */
export function chooseShare(
  shares: readonly Part[],
  changed: readonly string[],
  turn: number,
): Part | undefined {
  const topics = Object.entries(TOPICS).flatMap(([folder, topic]) =>
    changed.some((file) => matchesGlob(file, folder)) ? topic : [],
  )
  const affected = shares.filter(({ entries }) =>
    entries.some(({ name }) => changed.includes(name) || topics.some((topic) => topic.test(name))),
  )
  const candidates = affected.length > 0 ? affected : shares
  return candidates[turn % candidates.length]
}
