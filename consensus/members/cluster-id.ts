/*
 * The id of a cluster is the UUID of the attempt that founded it. A recovery (`recovery.ts`) makes a new cluster from
 * the data of one survivor. Its id names the old cluster: the UUID, `+`, the generation, `-` and a random part. The
 * random part keeps two clusters apart that were recovered from two survivors. Example:
 * 5afd5d9f-7eac-4577-8801-3913de5b7a48+2-9c1f0a7e.
 */
const RECOVERED = /^(.+)\+([1-9]\d{0,8})-([0-9a-f]{8})$/
const ABANDONED = '+abandoned'

function parse(clusterId: string): { readonly root: string; readonly generation: number } {
  if (isAbandoned(clusterId)) {
    const { root, generation } = parse(clusterId.slice(0, -ABANDONED.length))
    return { root, generation: generation - 0.5 }
  }
  const [, root = clusterId, generation = '0'] = RECOVERED.exec(clusterId) ?? []
  return { root, generation: Number(generation) }
}

/** The id of the cluster recovered from a member of `clusterId`. `random`: eight hexadecimal digits. */
export function recoveredClusterId(clusterId: string, random: string): string {
  const { root, generation } = parse(clusterId)
  return `${root}+${Math.ceil(generation) + 1}-${random}`
}

/**
 * True if cluster `newer` was recovered from `older`, directly or through others. Of two clusters recovered equally
 * often from the same one, neither supersedes the other.
 */
export function supersedes(newer: string, older: string): boolean {
  const [a, b] = [parse(newer), parse(older)]
  return a.root === b.root && a.generation > b.generation
}

/** Whether `other` is `cluster` itself, or one from which it was recovered. */
export function isOwnOrOrigin(cluster: string, other: string): boolean {
  return other === cluster || supersedes(cluster, other)
}

/** The id for a node whose takeover the cluster `clusterId` has not followed. That cluster supersedes it, as after a recovery. */
export function abandonedClusterId(clusterId: string): string {
  return `${clusterId}${ABANDONED}`
}

/** Whether `abandonedClusterId` has made this id. */
export function isAbandoned(clusterId: string): boolean {
  return clusterId.endsWith(ABANDONED)
}
