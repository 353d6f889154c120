// Writes and reads the output of a container's check. The catalog carries it as plain text between agents of different releases, so the
// parts that are read here must keep their wording.

const PUBLISHED_ON = 'published on'
const ADVICE = ': publish it'
const LOOPBACK_BINDING = new RegExp(String.raw`${PUBLISHED_ON} (\S+:(\d+)),`)

/** Joins the state of a container and details, such as what its HEALTHCHECK printed. The state must not contain a colon. */
export function checkOutput(state: string, details: string): string {
  return details === '' ? state : `${state}: ${details}`
}

/** Returns the state in the output of a check, without the details. */
export function stateIn(output: string): string {
  return output.split(':', 1)[0] ?? ''
}

/** Describes a port that is not published. */
export function unpublishedPortProblem(port: string): string {
  return `port ${port} is not published${ADVICE}`
}

/** Describes a port that is published only on a loopback address. */
export function loopbackPortProblem(port: string, hostIp: string, hostPort: number): string {
  return `port ${port} is ${PUBLISHED_ON} ${hostIp}:${hostPort}, which is for its own host only${ADVICE} on all addresses or on one others reach`
}

/** Returns the `IP:PORT` and the host port that a `loopbackPortProblem` names, or null for any other problem. */
export function loopbackBindingIn(
  problem: string,
): { readonly address: string; readonly port: number } | null {
  const [, address, port] = LOOPBACK_BINDING.exec(problem) ?? []
  return address === undefined ? null : { address, port: Number(port) }
}

/** Removes the advice from the problem of a port, for a finding that has its own remedy. */
export function withoutPortAdvice(problem: string): string {
  return problem.split(ADVICE, 1)[0] ?? ''
}
