/**
 * What a command and the relay on a host say to each other through ssh. The relay prints a greeting, and then both speak HTTP/2. Each CONNECT
 * stream is one connection to the agent's unix socket. See docs/internals/adr/0047-commands-through-ssh.md.
 */
import { Duplex, type Readable, type Writable } from 'node:stream'

/** The hidden command that ssh runs on a host. Clients of other releases rely on its name. */
export const RELAY_COMMAND = '__relay'

/** The user's name and a line feed follow. Whatever the login shell prints before it is ignored. */
export const GREETING = 'constellation-relay 1 '
/** The relay sends a ping at this interval, so that silence means a dead host. */
export const PING_MS = 1000
/** The relay may not open the socket, and has said why. This is EX_NOPERM of sysexits.h. */
export const EXIT_NO_RIGHTS = 77
/** As large as the window of OpenSSH. The default of 64 KiB would slow an upload over a long distance. */
export const WINDOW_BYTES = 2 * 1024 * 1024
/** The options of HTTP/2 for both sides. Memory is in megabytes. */
export const SESSION_OPTIONS = {
  settings: { initialWindowSize: WINDOW_BYTES },
  maxSessionMemory: 256,
} as const

/**
 * Joins two pipes for a session of HTTP/2. A session stops reading while it waits for a write, so two that both send would block each other.
 * Therefore writes never wait here; the window bounds what piles up.
 */
export function joinPipes(input: Readable, output: Writable): Duplex {
  const joined = new Duplex({
    read() {},
    write(chunk: Buffer, _encoding, done) {
      output.write(chunk)
      done()
    },
  })
  const end = (): void => void joined.destroy()
  input
    .on('data', (chunk) => joined.push(chunk))
    .on('error', end)
    .on('end', end)
    .resume()
  output.on('error', end)
  return joined
}
