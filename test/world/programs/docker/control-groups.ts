import type { Host } from '../../kernel/host.ts'
import type { Process } from '../../kernel/process.ts'
import { removeTree } from './trees.ts'

const GROUPS = '/sys/fs/cgroup'

/** A control group of version 2, with the files through which programs list, freeze and kill its processes. */
export class ControlGroup {
  /** Such as `/system.slice`. */
  readonly path: string
  readonly #host: Host
  readonly #parent: ControlGroup | null
  readonly #own = new Set<Process>()
  readonly #children = new Set<ControlGroup>()
  #isFrozen = false

  constructor(host: Host, parent: ControlGroup | null, name: string) {
    this.#host = host
    this.#parent = parent
    this.path = parent === null ? '' : `${parent.path}/${name}`
    if (parent !== null) parent.#children.add(this)
    const file = (name: string, read: () => string, written?: (text: string) => void): void => {
      const inode = host.writeFile(`${GROUPS}${this.path}/${name}`, '')
      inode.generate = read
      inode.watchers.add(() => written?.(inode.bytes.toString('latin1', 0, 1)))
    }
    file('cgroup.controllers', () => 'cpu io memory pids\n')
    file('cgroup.procs', () => [...this.#own].map(({ pid }) => `${pid}\n`).join(''))
    if (parent === null) return
    const isFrozen = (): boolean => this.#line().some((group) => group.#isFrozen)
    file(
      'cgroup.events',
      () => `populated ${Number(this.processes.length > 0)}\nfrozen ${Number(isFrozen())}\n`,
    )
    file(
      'cgroup.freeze',
      () => `${Number(this.#isFrozen)}\n`,
      (text) => this.freeze(text === '1'),
    )
    file(
      'cgroup.kill',
      () => '',
      () => this.kill(),
    )
  }

  /** With those of the groups below it. */
  get processes(): Process[] {
    return [...this.#own, ...[...this.#children].flatMap((child) => child.processes)]
  }

  /** Returns the group of this name below it, which it makes if necessary. */
  child(name: string): ControlGroup {
    const found = [...this.#children].find(({ path }) => path === `${this.path}/${name}`)
    return found ?? new ControlGroup(this.#host, this, name)
  }

  add(process: Process): void {
    this.#own.add(process)
    for (const group of this.#line()) if (group.#isFrozen) process.hold(group, true)
    this.#host.writeFile(`/proc/${process.pid}/cgroup`, `0::${this.path}\n`)
    process.atEnd.add(() => {
      this.release(process)
      removeTree(this.#host.files, `/proc/${process.pid}`)
    })
  }

  release(process: Process): void {
    this.#own.delete(process)
  }

  freeze(isFrozen: boolean): void {
    this.#isFrozen = isFrozen
    for (const process of this.processes) process.hold(this, isFrozen)
  }

  kill(): void {
    for (const process of this.processes) process.kill('SIGKILL')
  }

  remove(): void {
    if (this.#parent !== null) this.#parent.#children.delete(this)
    removeTree(this.#host.files, GROUPS + this.path)
  }

  /** This group and all above it. */
  #line(): ControlGroup[] {
    return [this, ...(this.#parent === null ? [] : this.#parent.#line())]
  }
}

/** The control groups of a host, as Docker's systemd driver arranges them. */
export class ControlGroups {
  readonly #host: Host
  /** By the number of the boot. */
  readonly #roots = new Map<number, ControlGroup>()

  constructor(host: Host) {
    this.#host = host
  }

  /** Returns the group of a slice, in which each dash leads one level down. */
  slice(name: string): ControlGroup {
    const host = this.#host
    const parts = name.replace(/\.slice$/, '').split('-')
    const root = this.#roots.getOrInsertComputed(host.boots, () => new ControlGroup(host, null, ''))
    return parts.reduce((group, _, at) => group.child(`${parts.slice(0, at + 1).join('-')}.slice`), root)
  }
}
