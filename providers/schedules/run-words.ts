/** A task as the API shows it, for the command line and the web UI. Times are ISO 8601. */
interface ShownTask {
  readonly state: 'idle' | 'requested' | 'running'
  readonly obstacle: string | null
  readonly next: string | null
  readonly last: { readonly isOk: boolean; readonly text: string; readonly at: string } | null
  readonly lastOk: { readonly at: string } | null
  /** What is known about the result of the last good run, beyond its success. */
  readonly standing?: { readonly state: string; readonly reason: string | null }
  readonly warning?: string
}

/** Says how the last run of a task has ended. @param time formats an ISO 8601 time */
export function lastRunText(
  { last, lastOk, standing, warning }: ShownTask,
  time: (iso: string) => string,
): string {
  if (last === null) return 'none yet'
  const doubt = standing?.reason ? standing.state.replace('-', ' ') : null
  if (!last.isOk)
    return `failed ${time(last.at)}: ${last.text} (last success: ${lastOk ? time(lastOk.at) : 'never'}${doubt ? `, ${doubt}` : ''})`
  const result = doubt
    ? `${doubt} (saved ${time(last.at)}): ${standing?.reason}`
    : `succeeded ${time(last.at)}`
  return warning === undefined ? result : `${result}; ${warning}`
}

/** Says what a task does now, or when it runs next. */
export function nextRunText(
  { state, obstacle, next }: ShownTask,
  { running }: { readonly running: { readonly node: string; readonly text: string } | null },
  time: (iso: string) => string,
): string {
  if (state === 'running') return `running on ${running?.node}${running?.text ? `: ${running.text}` : ''}`
  if (next === null) return 'on request'
  return `${state === 'requested' ? 'requested' : `due ${time(next)}`}${obstacle === null ? '' : `, but ${obstacle}`}`
}
