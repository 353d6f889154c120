import zlib from 'node:zlib'
import type { Process } from '../kernel/process.ts'
import { replace } from './replace.ts'

/** The native part of a stream. Its `write` works in a real thread, and then calls the function that `init` has got. */
interface Handle {
  init(...args: unknown[]): unknown
  writeSync(...args: unknown[]): void
}

const STREAMS = [
  zlib.createGzip,
  zlib.createBrotliCompress,
  zlib.createBrotliDecompress,
  zlib.createZstdCompress,
  zlib.createZstdDecompress,
]

/** Lets the real streams of zlib do their work at once, and report it in an event of the world. */
export function replaceCompression(): void {
  const callbacks = new WeakMap<Handle, () => void>()
  for (const create of STREAMS) {
    const stream = create()
    const prototype: Handle = Object.getPrototypeOf(Reflect.get(stream, '_handle'))
    stream.close()
    const { init } = prototype
    replace(prototype, {
      init(this: Handle, _: Process, ...args: unknown[]) {
        callbacks.set(this, args.find((each) => typeof each === 'function') as () => void)
        return init.apply(this, args)
      },
      write(this: Handle, process: Process, ...args: unknown[]) {
        this.writeSync(...args)
        process.after(0, () => callbacks.get(this)?.call(this))
      },
    })
  }
}
