import { readdir, readFile, readlink } from 'node:fs/promises'
import { SocketAddress } from 'node:net'
import type { HostPort } from './host-port.ts'

/** The state of a socket that waits for others, in the tables of the kernel. */
const WAITING = { tcp: '0A', udp: '07' }

interface Listener extends HostPort {
  readonly inode: string
}

/** The listening sockets of this host; none without Linux. Reading the table troubles no service, as a connection would. */
export async function listeners(protocol: 'tcp' | 'udp'): Promise<readonly Listener[]> {
  // The unit hides /proc/net, but not the same table below the process.
  const tables = await Promise.all(['', '6'].map((family) => textOf(`/proc/self/net/${protocol}${family}`)))
  return tables
    .join('')
    .split('\n')
    .flatMap((line) => {
      const [, local = '', , state, , , , , , inode = ''] = line.trim().split(/\s+/)
      const [host = '', port = ''] = local.split(':')
      return state === WAITING[protocol] ? { host: ipOf(host), port: Number.parseInt(port, 16), inode } : []
    })
}

/** The process that has a socket; null if this user may not see it. */
export async function ownerOf({
  inode,
}: Listener): Promise<{ name: string; pid: number; command: readonly string[] } | null> {
  for (const pid of (await readdir('/proc')).filter((name) => /^\d+$/.test(name))) {
    const descriptors = await readdir(`/proc/${pid}/fd`).catch(() => [])
    const links = await Promise.all(
      descriptors.map((each) => readlink(`/proc/${pid}/fd/${each}`).catch(() => '')),
    )
    if (!links.includes(`socket:[${inode}]`)) continue
    const command = (await textOf(`/proc/${pid}/cmdline`)).split('\0')
    return { name: command[0]?.split('/').at(-1) ?? '', pid: Number(pid), command }
  }
  return null
}

function textOf(file: string): Promise<string> {
  return readFile(file, 'utf8').catch(() => '')
}

/** The kernel prints an address as words of 32 bits in the byte order of the machine. */
function ipOf(hex: string): string {
  const bytes = Buffer.from(
    Uint32Array.from(hex.match(/.{8}/g) ?? [], (word) => Number.parseInt(word, 16)).buffer,
  )
  if (bytes.length === 4) return bytes.join('.')
  const address = bytes.toString('hex').replace(/.{4}(?!$)/g, '$&:')
  return new SocketAddress({ address, family: 'ipv6' }).address.replace(/^::ffff:/, '')
}
