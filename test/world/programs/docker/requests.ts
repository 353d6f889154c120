/* What all routes need to read a request and to refuse it. */

import type { World } from '../../kernel/world.ts'

export type Labels = Readonly<Record<string, string>>

/** An answer of the engine with a status of 300 or more. */
export class Refusal extends Error {
  readonly status: number

  constructor(status: number, message: string) {
    super(message)
    this.status = status
  }

  /** Takes a refusal, or an error of a call on a file, which it puts into the words of Go. @throws any other error */
  static from(error: unknown, status = 500, prefix = ''): Refusal {
    if (error instanceof Refusal) return error
    const { syscall, path, message, code } = error as NodeJS.ErrnoException
    if (syscall === undefined) throw error
    const reason = code === 'EEXIST' ? 'file exists' : /: ([^,]*)/.exec(message)?.[1]
    return new Refusal(status, `${prefix}${syscall} ${path ?? ''}: ${reason}`)
  }
}

/** Whether a value is what Go takes for a field that is left out. */
export function isEmpty(value: unknown): boolean {
  return !value || (typeof value === 'object' && Object.values(value).length === 0)
}

/** Reads a flag of a query. */
export function isOn(value: string | undefined): boolean {
  return !['', '0', 'no', 'false', 'none'].includes(value ?? '')
}

/** Fails the scene if a field that is not among the known ones has a value. @param known their names, with white space between them */
export function demandKnown(world: World, what: string, fields: object | undefined, known: string): void {
  const names = known.split(/\s+/)
  for (const [name, value] of Object.entries(fields ?? {}))
    if (!isEmpty(value) && !names.includes(name)) world.refuse(`the field ${name} of ${what} in Docker`)
}

/** Returns the test that the parameter `filters` describes. All its labels must match, and one value of each other filter. */
export function filterOf<Item>(
  world: World,
  filters: string | undefined,
  labelsOf: (item: Item) => Labels | null,
  tests: Readonly<Record<string, (item: Item, value: string) => boolean>> = {},
): (item: Item) => boolean {
  const { label = [], ...others }: Record<string, string[]> = JSON.parse(filters || '{}')
  for (const name of Object.keys(others)) if (!(name in tests)) world.refuse(`the filter ${name} of Docker`)
  const hasLabel = (labels: Labels, wanted: string): boolean => {
    const [name = '', ...value] = wanted.split('=')
    return value.length === 0 ? name in labels : labels[name] === value.join('=')
  }
  return (item) =>
    label.every((wanted) => hasLabel(labelsOf(item) ?? {}, wanted)) &&
    Object.entries(others).every(([name, values]) => values.some((value) => tests[name]?.(item, value)))
}
