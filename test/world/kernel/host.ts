import { constants } from 'node:fs'
import { dirname } from 'node:path'
import { FileSystem, type Inode } from './file-system.ts'
import { Files, type Mounts } from './files.ts'
import { mountTable } from './mount-table.ts'
import { Stack } from './network.ts'
import { Process, type ProcessOptions, type Program } from './process.ts'
import { systemError } from './system-error.ts'
import type { World } from './world.ts'

const DISK_BYTES = 100 * 2 ** 30
const MEMORY_FOLDERS = ['/run', '/proc', '/sys', '/dev']
export const PATH = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin'

/** The result of a command. */
export interface Finished {
  readonly code: number | null
  readonly out: string
  readonly err: string
}

/** A simulated Linux machine. It is off until `boot`. */
export class Host {
  readonly world: World
  readonly name: string
  readonly address: string
  /** A machine beside the cluster, which a cut spares unless it is named. */
  readonly isVisitor: boolean
  readonly disk: FileSystem
  /** By mount point, its path, what is mounted there, and the `originOf` that. A boot empties it. */
  readonly mounted = new Map<
    Inode,
    { readonly path: string; readonly root: Inode; readonly origin: string }
  >()
  readonly mounts: Mounts
  /** The files as root sees them. */
  readonly files: Files
  readonly processes = new Map<number, Process>()
  readonly containerStacks = new Set<Stack>()
  /** What starts the services of the host. */
  readonly atBoot: (() => void)[] = []
  stack: Stack
  isOn = false
  boots = 0
  bootedMs = 0
  #clockErrorMs = 0
  #eventMs = 0
  #busyUntilMs = 0
  #lastPid = 0
  #devices = 0

  constructor(world: World, options: Pick<Host, 'name' | 'address' | 'isVisitor'>) {
    this.world = world
    this.name = options.name
    this.address = options.address
    this.isVisitor = options.isVisitor
    this.disk = this.newFileSystem('ext4', DISK_BYTES)
    this.mounts = { root: this.disk.root, on: (point) => this.mounted.get(point)?.root }
    this.files = new Files(this.mounts, { uid: 0, gid: 0 })
    this.files.ofProcess = (pid) => this.processes.get(pid)?.files
    this.stack = this.#newStack()
    for (const folder of [...MEMORY_FOLDERS, '/root', '/home', '/srv', '/var/lib', '/var/log'])
      this.makeFolder(folder)
    this.makeFolder('/tmp').mode = 0o1777
    this.writeFile('/etc/machine-id', `${world.hex(32)}\n`)
    this.writeFile('/etc/hostname', `${this.name}\n`)
    this.writeFile('/etc/hosts', '127.0.0.1 localhost\n')
    this.disk.sync()
  }

  nowMs(): number {
    return this.world.events.nowMs
  }

  wallMs(): number {
    return this.world.beganMs + this.nowMs() + this.#clockErrorMs
  }

  boot(): void {
    if (this.isOn) throw new Error(`${this.name} is on already`)
    this.world.note(this.name, 'boots')
    this.isOn = true
    this.boots++
    this.bootedMs = this.nowMs()
    this.#lastPid = 0
    this.stack = this.#newStack()
    for (const folder of MEMORY_FOLDERS) this.mount(folder, this.newFileSystem('tmpfs', 2 ** 30).root)
    // The product takes a time of creation on /proc for a sign that such times are made up.
    Object.assign(this.makeFolder('/proc'), { bornMs: 0 })
    const id = [8, 4, 4, 4, 12].map((digits) => this.world.hex(digits)).join('-')
    this.writeFile('/proc/sys/kernel/random/boot_id', `${id}\n`)
    this.writeFile('/proc/uptime', '').generate = () =>
      `${((this.nowMs() - this.bootedMs) / 1000).toFixed(2)} 0\n`
    this.writeFile('/proc/self/limits', 'Max open files 65536 65536 files\n')
    this.writeFile('/proc/self/mountinfo', '').generate = () => this.#mountTable()
    this.writeFile('/proc/self/net/tcp', '').generate = () => this.stack.tcpTable()
    for (const start of this.atBoot) start()
  }

  /** Cuts the power. The disk loses all that was not synced, or in half of the cuts some of it. Returns the function that boots it. */
  powerOff(): () => void {
    this.world.note(this.name, 'loses power')
    this.isOn = false
    for (const process of this.processes.values()) process.kill('SIGKILL')
    const { random } = this.world
    const losesAll = random() < 0.5
    for (const fileSystem of new Set([
      this.disk,
      ...[...this.mounted.values()].map(({ root }) => root.fileSystem),
    ]))
      fileSystem.losePower((count) => (losesAll ? count : Math.floor(random() * (count + 1))))
    this.mounted.clear()
    this.containerStacks.clear()
    return () => this.boot()
  }

  /** Makes all that was written durable. */
  sync(): void {
    for (const { root } of [this.disk, ...this.mounted.values()]) root.fileSystem.sync()
  }

  /** Stops all processes, as a hypervisor does. Returns the function that lets them continue. */
  pause(): () => void {
    this.world.note(this.name, 'pauses')
    const paused = [...this.processes.values()]
    for (const process of paused) process.kill('SIGSTOP')
    return () => {
      this.world.note(this.name, 'continues')
      for (const process of paused) process.kill('SIGCONT')
    }
  }

  /** Leaves only this much room on the disk. Returns the function that gives the room back. */
  fillDisk(freeBytes = 0): () => void {
    this.world.note(this.name, `has ${freeBytes} bytes left`)
    const { bytesMax, usedBytes } = this.disk
    this.disk.bytesMax = usedBytes + freeBytes
    return () => {
      this.disk.bytesMax = bytesMax
    }
  }

  /** Lets each event of a process take this much time on the host's one processor. Returns the function that ends that. */
  slowDown(eventMs: number): () => void {
    this.world.note(this.name, `needs ${eventMs} ms for an event`)
    this.#eventMs = eventMs
    return () => void this.slowDown(0)
  }

  /** Sets the wall clock ahead by this much. Returns the function that sets it right. */
  skewClock(errorMs: number): () => void {
    this.world.note(this.name, `has a clock that is ${errorMs} ms ahead`)
    this.#clockErrorMs = errorMs
    return () => void this.skewClock(0)
  }

  /** Books the processor for one event, and answers how long the event has to wait for it. */
  waitForProcessor(): number {
    if (this.#eventMs === 0) return 0
    this.#busyUntilMs = Math.max(this.#busyUntilMs, this.nowMs()) + this.#eventMs
    return this.#busyUntilMs - this.nowMs()
  }

  newFileSystem(type: FileSystem['type'], bytesMax: number): FileSystem {
    return new FileSystem({ type, bytesMax, device: this.newDevice() }, this)
  }

  /** Returns a device number that no file system of this host has. */
  newDevice(): number {
    return ++this.#devices
  }

  mount(path: string, root: Inode): void {
    const point = this.files.find(path, 'mount')
    let [known, renames] = [path, this.disk.renamedFolders]
    // A mount follows the folders above it to their new names.
    const pathNow = (): string => {
      if (renames !== this.disk.renamedFolders) known = this.#pathOf(point) ?? known
      renames = this.disk.renamedFolders
      return known
    }
    const origin = root.fileSystem.originOf(root)
    this.mounted.set(point, {
      root,
      origin,
      get path() {
        return pathNow()
      },
    })
  }

  /** Makes a folder and those above it, as root. */
  makeFolder(path: string): Inode {
    try {
      return this.files.find(path, 'stat')
    } catch {
      this.makeFolder(dirname(path))
      return this.files.create(path, 'directory', 0o755, 'mkdir')
    }
  }

  /** Writes and syncs a file as root, and makes its folder. */
  writeFile(path: string, content: string | Uint8Array, mode = 0o644): Inode {
    this.makeFolder(dirname(path))
    const descriptor = this.files.open(path, constants.O_CREAT | constants.O_TRUNC | constants.O_WRONLY, mode)
    const { inode } = this.files.opened(descriptor, 'write')
    this.files.write(descriptor, Buffer.from(content), null)
    this.files.close(descriptor)
    inode.fileSystem.sync(inode)
    return inode
  }

  readFile(path: string): string {
    return this.files.find(path, 'open').content.toString()
  }

  install(path: string, program: Program): void {
    this.writeFile(path, '', 0o755).program = program
  }

  /** Starts a program by its path, or by its name on the `PATH`. @throws Error `ENOENT` */
  spawn(argv: readonly string[], options: ProcessOptions = {}): Process {
    const [name = ''] = argv
    const env = { PATH, HOME: '/root', ...options.env }
    const files = new Files(options.mounts ?? this.mounts, this.files.user)
    for (const path of name.includes('/')
      ? [name]
      : env.PATH.split(':').map((folder) => `${folder}/${name}`)) {
      let program: Program | null = null
      try {
        program = files.find(path, 'spawn').program
      } catch {}
      if (program !== null)
        return this.start([path, ...argv.slice(1)], program, { ...options, env: options.env ?? env })
    }
    throw Object.assign(systemError('ENOENT', `spawn ${name}`), { path: name })
  }

  /** Starts a process that runs this code. If the code throws, the scene fails. */
  start(argv: readonly string[], program: Program, options: ProcessOptions = {}): Process {
    if (!this.isOn) throw new Error(`${this.name} is off`)
    const process = new Process(this, ++this.#lastPid, argv, options)
    this.processes.set(process.pid, process)
    process.atEnd.add(() => this.processes.delete(process.pid))
    process.after(1, () =>
      program(argv.slice(1), process).then(
        (code) => process.end({ code, signal: null }),
        (error) => this.world.fail(error),
      ),
    )
    return process
  }

  /** Runs code as a process of this host, and resolves with its result. @throws what it throws, or Error if it is killed */
  async call<T>(code: () => Promise<T>): Promise<T> {
    let result: PromiseSettledResult<T> | undefined
    const process = this.start(['call'], async () => {
      ;[result] = await Promise.allSettled([code()])
      return 0
    })
    await process.ended()
    if (result?.status === 'fulfilled') return result.value
    throw result?.reason ?? new Error(`${this.name} has killed the process`)
  }

  /** Runs a command to its end as root, and notes it and its output in the trace. */
  async run(
    argv: readonly string[],
    options: ProcessOptions & { readonly input?: string } = {},
  ): Promise<Finished> {
    this.world.note(this.name, `$ ${argv.join(' ')}`)
    const process = this.spawn(argv, {
      cwd: '/root',
      ...options,
      env: { PATH, HOME: '/root', ...options.env },
    })
    const printed = { out: '', err: '' }
    for (const [name, stream] of [
      ['out', process.stdout],
      ['err', process.stderr],
    ] as const) {
      stream.setEncoding('utf8').on('data', (text: string) => {
        printed[name] += text
        this.world.note(this.name, text)
      })
    }
    process.stdin.end(options.input)
    return { code: (await process.ended()).code, ...printed }
  }

  /** Runs a command, and returns its standard output. @throws Error with its output unless it exits with 0 */
  async must(argv: readonly string[], options?: Parameters<Host['run']>[1]): Promise<string> {
    const { code, out, err } = await this.run(argv, options)
    if (code !== 0)
      throw new Error(`${this.name}: "${argv.join(' ')}" has exited with ${code}:\n${out}${err}`)
    return out
  }

  #newStack(): Stack {
    const stack = new Stack(this)
    stack.addresses.set(this.address, { device: 'eth0', prefix: 24 })
    return stack
  }

  #mountTable(): string {
    const { root } = this.disk
    const all = [{ path: '/', root, origin: this.disk.originOf(root) }, ...this.mounted.values()]
    return mountTable(
      all.map(({ path, root: { fileSystem }, origin }) => {
        const source = fileSystem.type === 'tmpfs' ? 'tmpfs' : `/dev/vda${fileSystem.device}`
        return { origin, point: path, rest: `rw - ${fileSystem.type} ${source} rw` }
      }),
    )
  }

  #pathOf(wanted: Inode, folder = this.disk.root): string | undefined {
    for (const [name, entry] of folder.entries) {
      const rest = entry === wanted ? '' : this.#pathOf(wanted, this.mounts.on(entry) ?? entry)
      if (rest !== undefined) return `/${name}${rest}`
    }
    return undefined
  }
}
