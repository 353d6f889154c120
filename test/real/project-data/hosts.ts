import { execFile, execFileSync } from 'node:child_process'
import * as fs from 'node:fs'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { promisify } from 'node:util'
import { fill, NEVER, TestHost } from '../../providers/projects/data/on-engines/host.ts'
import { RealEngine } from '../docker/engine.ts'

/** A test host with a real engine. */
export class RealHost extends TestHost<RealEngine> {
  constructor(node: string, product: RealEngine['product'] = 'docker', launcher: readonly string[] = []) {
    super(node, new RealEngine(product, ['--iptables=false', '--ip-forward=false'], launcher))
  }

  /** Besides `localhost/bb:1` it has `db:1` with a `VOLUME` at /db/data, and `db:2` with one at /db. */
  async start(): Promise<void> {
    await this.engine.start()
    await this.engine.load()
    for (const [tag, path] of Object.entries({ 1: '/db/data', 2: '/db/' })) {
      const file = fs.createReadStream(join(this.engine.folder, 'image.tar'))
      await this.storage.call(NEVER, async (docker) =>
        text(await docker.importImage(file, { repo: 'db', tag, changes: `VOLUME ${path}` })),
      )
    }
  }

  /** Runs a command of Docker, and returns what it prints. Spaces part its words. */
  async docker(line: string): Promise<string> {
    const words = ['-H', `unix://${this.engine.socket}`, ...line.split(' ')]
    return (await promisify(execFile)('docker', words)).stdout.trim()
  }
}

/** As `fill`, and also with a pipe and a name that is no UTF-8. */
export function fillOddly(folder: string, bytes?: number): void {
  fs.writeFileSync(Buffer.concat([Buffer.from(`${folder}/`), Buffer.from([0xff, 0xfe])]), 'no UTF-8')
  execFileSync('mkfifo', [join(folder, 'pipe')])
  fill(folder, bytes)
}
