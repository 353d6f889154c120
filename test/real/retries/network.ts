import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import type { Test } from 'tap'

let tables = 0

/** Drops the incoming packets that match, in the words of nft, until the end of the test or a call of the result. */
export function drop(t: Test, match: string): () => void {
  const table = `table inet drop${++tables}`
  const nft = (input: string) => void execFileSync('nft', ['-f', '-'], { input })
  nft(`${table} {\nchain input {\ntype filter hook input priority 0\n${match} drop\n}\n}\n`)
  const restore = () => nft(`add ${table}\ndelete ${table}\n`)
  t.teardown(restore)
  return restore
}

/** Swapping source and destination leaves all checksums valid. Node cannot make the call that opens a tun device. */
const ECHO = `
import fcntl, os, struct, sys, threading
tun = os.open('/dev/net/tun', os.O_RDWR)
fcntl.ioctl(tun, 0x400454CA, struct.pack('16sH', b'far', 0x1001))
print(flush=True)
while True:
    p = os.read(tun, 65536)
    if p[0] >> 4 == 4:
        threading.Timer(int(sys.argv[1]) / 1000, os.write, (tun, p[:12] + p[16:20] + p[12:16] + p[20:])).start()
`

/** A server that listens on `near` is reached at `far`, over a link that delays each packet. It needs no netem. */
export async function slowLink(t: Test, oneWayMs: number): Promise<{ near: string; far: string }> {
  const child = spawn('python3', ['-c', ECHO, String(oneWayMs)], { stdio: ['ignore', 'pipe', 'inherit'] })
  t.teardown(() => void child.kill('SIGKILL'))
  await once(child.stdout, 'data')
  execFileSync('ip', ['-batch', '-'], { input: 'address add 10.99.0.1/24 dev far\nlink set far up\n' })
  return { near: '10.99.0.1', far: '10.99.0.2' }
}
