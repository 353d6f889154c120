import { EventEmitter } from 'node:events'
import workerThreads, { type WorkerOptions } from 'node:worker_threads'
import type { Process } from '../kernel/process.ts'
import { replace } from './replace.ts'

const START_MS = 20
/** How long a message takes at most. It includes the system call that the thread waits for. */
const MESSAGE_MS = 2

/** A `Worker` whose program is a text. It runs in the events of its process, and shares its memory. */
class Thread extends EventEmitter {
  threadId = 1
  readonly #process: Process
  readonly #parentPort = Object.assign(new EventEmitter(), {
    postMessage: (message: unknown) => this.#deliver(this, message),
  })

  constructor(owner: Process, program: string) {
    super()
    this.#process = owner
    const getBuiltinModule = (id: string): unknown =>
      id === 'node:worker_threads' ? { parentPort: this.#parentPort } : process.getBuiltinModule(id)
    owner.after(START_MS, () => new Function('process', program)({ getBuiltinModule }))
  }

  postMessage(message: unknown): void {
    this.#deliver(this.#parentPort, message)
  }

  async terminate(): Promise<void> {
    this.threadId = -1
    this.emit('exit', 1)
  }

  ref(): void {}

  unref(): void {}

  #deliver(port: EventEmitter, message: unknown): void {
    this.#process.after(MESSAGE_MS * this.#process.host.world.random(), () => port.emit('message', message))
  }
}

/** Lets the processes of a world start threads that answer one message at a time. */
export function replaceThreads(): void {
  replace(workerThreads, {
    Worker: (owner, program: string, options?: WorkerOptions) =>
      options?.eval ? new Thread(owner, program) : owner.host.world.refuse('a thread that loads a file'),
  })
}
