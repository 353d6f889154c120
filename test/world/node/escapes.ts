import { createHook } from 'node:async_hooks'
import crypto from 'node:crypto'
import consumers from 'node:stream/consumers'
import { currentProcess, outside } from '../kernel/process.ts'
import { refusals, replace } from './replace.ts'

/** The kinds of Node's asynchronous resources that wait for nothing outside the process. */
const HARMLESS =
  /^(TickObject|Microtask|HTTPINCOMINGMESSAGE|HTTPCLIENTREQUEST|DNSCHANNEL|QueuedRequest|bound-anonymous-fn|content-type-parser:run|STREAM_END_OF_STREAM|ZLIB|tap\.Test|\w+REQUEST)$/

/**
 * Fails the scene when one of its processes waits for something real, which would make it depend on the speed of the machine. Real
 * timers are cancelled instead: Node's HTTP server sets them for itself, and must not be woken from outside.
 */
export function watchForEscapes(): void {
  // These have the same kinds of resources as their synchronous forms, but work in real threads.
  for (const name of ['generateKeyPair', 'hkdf', 'pbkdf2', 'randomFill', 'scrypt'])
    replace(crypto, { [name]: ({ host }) => host.world.refuse(`crypto.${name}`) })
  replace(SubtleCrypto.prototype, refusals(SubtleCrypto.prototype, 'crypto.subtle', []))
  // The library for age then computes X25519 by itself.
  replace(SubtleCrypto.prototype, {
    importKey: ({ host }, _format, _key, { name }: { name: string }) =>
      name === 'X25519'
        ? Promise.reject(new DOMException(name, 'NotSupportedError'))
        : host.world.refuse(`a key for ${name}`),
  })
  // The real one goes through a `Blob`, whose reader is native.
  replace(consumers, {
    buffer: async (_, stream: AsyncIterable<Buffer | string>) =>
      Buffer.concat(await Array.fromAsync(stream, (chunk) => Buffer.from(chunk))),
  })
  createHook({
    trackPromises: false,
    init(_id, type, _trigger, resource) {
      if (type === 'TickObject') return
      const process = currentProcess()
      if (process === undefined || HARMLESS.test(type)) return
      if (type === 'Timeout') outside(() => queueMicrotask(() => clearTimeout(resource as NodeJS.Timeout)))
      else
        process.host.world.fail(new Error(`the simulated world does not implement what uses a real ${type}`))
    },
  } as Parameters<typeof createHook>[0]).enable()
}
