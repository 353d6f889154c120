/** The values of the backup setting `dump` or `load`, each with its service. A service may have several. */
export type ServicePairs = readonly (readonly [service: string, value: string])[]

/** A database dump that a user requests for a project's backups. */
export interface DumpSpec {
  readonly service: string
  /** How to dump the database: the name of a built-in recipe, such as `postgres`, or a command. */
  readonly spec: string
  readonly load?: string
}

/** The `dump` value that keeps the custom commands already stored in the cluster. An export cannot show those, as they may hold a password. */
export const STORED_DUMP = 'stored'

/** Pairs each database dump with the next load command given for its service. Returns null if a load command is left over. */
export function pairedDumps(dumps: ServicePairs, loads: ServicePairs): DumpSpec[] | null {
  const unused = [...loads]
  const paired = dumps.map(([service, spec]) => {
    const index = unused.findIndex(([each]) => each === service)
    const [, load] = index < 0 ? [] : unused.splice(index, 1).flat()
    return { service, spec, ...(load && { load }) }
  })
  return unused.length > 0 ? null : paired
}
