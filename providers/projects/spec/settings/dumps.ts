/** The values of `dump` or `load`. A service may have several. */
export type ServicePairs = readonly (readonly [service: string, value: string])[]

/** A dump as a user asks for it. */
export interface DumpWish {
  readonly service: string
  /** The name of a recipe, or a command. */
  readonly spec: string
  readonly load?: string
}

/** In a file, this stands for the user's own commands that the cluster has already. An export cannot show those, since they may hold a password. */
export const STORED_DUMP = 'stored'

/** Gives each dump the next load command of its service. Returns null if a load command is left over. */
export function pairedDumps(dumps: ServicePairs, loads: ServicePairs): DumpWish[] | null {
  const unused = [...loads]
  const paired = dumps.map(([service, spec]) => {
    const index = unused.findIndex(([each]) => each === service)
    const [, load] = index < 0 ? [] : unused.splice(index, 1).flat()
    return { service, spec, ...(load && { load }) }
  })
  return unused.length > 0 ? null : paired
}
