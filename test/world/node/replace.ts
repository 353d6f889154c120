import { currentProcess, type Process } from '../kernel/process.ts'

type Callable = (this: never, ...args: never[]) => unknown
/** Takes the place of a function inside a world. It gets the calling process before the arguments. */
export type Replacement = (this: never, process: Process, ...args: never[]) => unknown

/** Replaces functions of an object for the processes of a world. All other callers still reach the real ones. */
export function replace(owner: object, replacements: Readonly<Record<string, Replacement>>): void {
  for (const [name, replacement] of Object.entries(replacements)) {
    const real = Reflect.get(owner, name) as Callable
    function either(this: never, ...args: never[]): unknown {
      const process = currentProcess()
      if (process !== undefined) return replacement.call(this, process, ...args)
      return new.target === undefined ? real.apply(this, args) : Reflect.construct(real, args)
    }
    // Such as `realpath.native`, and the symbols that `promisify` reads.
    for (const key of [...Object.keys(real), ...Object.getOwnPropertySymbols(real)])
      Object.defineProperty(either, key, {
        value: Reflect.get(real, key),
        configurable: true,
        enumerable: true,
        writable: true,
      })
    Object.defineProperty(owner, name, {
      value: either,
      writable: true,
      configurable: true,
      enumerable: true,
    })
  }
}

/** Replaces properties of an object for the processes of a world. */
export function replaceValues(
  owner: object,
  values: Readonly<Record<string, (process: Process) => unknown>>,
): void {
  for (const [name, own] of Object.entries(values)) {
    const { get, value } = Object.getOwnPropertyDescriptor(owner, name) ?? {}
    let real = get?.bind(owner) ?? ((): unknown => value)
    Object.defineProperty(owner, name, {
      configurable: true,
      enumerable: true,
      get() {
        const process = currentProcess()
        return process === undefined ? real() : (process.globals.get(own) ?? own(process))
      },
      set(next: unknown) {
        const process = currentProcess()
        if (process === undefined) real = () => next
        else process.globals.set(own, next)
      },
    })
  }
}

/** Replacements that fail the scene, for the functions of a module that are neither `known` nor classes. */
export function refusals(
  module: object,
  label: string,
  known: readonly string[],
): Record<string, Replacement> {
  const names = Object.keys(module).filter(
    (name) => /^[a-z]/.test(name) && !known.includes(name) && typeof Reflect.get(module, name) === 'function',
  )
  return Object.fromEntries(
    names.map((name) => [name, ({ host }: Process) => host.world.refuse(`${label}.${name}`)]),
  )
}
