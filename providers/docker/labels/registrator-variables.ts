const VARIABLE = /^(SERVICE_(?:[0-9]{1,5}_)?(?:NAME|TAGS|ID|IGNORE|CHECK_[A-Z_]{1,32}))=./
const VARIABLES_MAX = 32

/** Picks the names that registrator knows from `NAME=value` lines. Other `SERVICE_*` variables mostly belong to the program. */
export function registratorVariables(environment: readonly string[]): string[] {
  const names = environment.flatMap((line) => VARIABLE.exec(line)?.[1] ?? [])
  return [...new Set(names)].sort().slice(0, VARIABLES_MAX)
}
