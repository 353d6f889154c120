import { type ChildProcess, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { AwsClient } from 'aws4fetch'
import { until } from '../../until.ts'
import { reservePorts } from '../ports.ts'

/** Why no S3 server can be started here; false if one can. */
export function s3Unavailable(): string | false {
  return spawnSync('weed', ['version']).status !== 0 && 'weed is not installed (conda-forge: seaweedfs)'
}

/** A real SeaweedFS on loopback. It ends with this process at the latest. Everybody may read the bucket `public`. */
export class S3Server {
  readonly accessKey = 'TESTACCESSKEY'
  readonly secretKey = 'test/secret+key'
  port = 0
  readonly #folder = mkdtempSync(join(tmpdir(), 'constellation-s3-'))
  readonly #ports = reservePorts()
  readonly #client = new AwsClient({
    accessKeyId: this.accessKey,
    secretAccessKey: this.secretKey,
    service: 's3',
    retries: 4,
  })
  readonly #kill = () => this.#child?.kill('SIGKILL')
  #child: ChildProcess | undefined

  private constructor() {}

  /** Resolves when these buckets take objects. */
  static async start(buckets: readonly string[]): Promise<S3Server> {
    const server = new S3Server()
    try {
      await server.#start(buckets)
      return server
    } catch (error) {
      await server.stop()
      throw error
    }
  }

  get endpoint(): string {
    return `http://127.0.0.1:${this.port}`
  }

  async put(
    bucket: string,
    key: string,
    body: string | Buffer<ArrayBuffer>,
    headers: Record<string, string> = {},
  ): Promise<void> {
    await this.#send(`${bucket}/${key}`, { method: 'PUT', body, headers })
  }

  async delete(bucket: string, key: string): Promise<void> {
    await this.#send(`${bucket}/${key}`, { method: 'DELETE' })
  }

  async stop(): Promise<void> {
    const child = this.#child
    if (child?.pid !== undefined && child.exitCode === null && child.signalCode === null) {
      this.#kill()
      await once(child, 'exit')
    }
    process.off('exit', this.#kill)
    this.#ports.release()
    rmSync(this.#folder, { recursive: true, force: true })
  }

  async #start(buckets: readonly string[]): Promise<void> {
    const config = join(this.#folder, 's3.json')
    const credentials = [{ accessKey: this.accessKey, secretKey: this.secretKey }]
    const identities = [
      { name: 'admin', credentials, actions: ['Admin', 'Read', 'Write', 'List'] },
      { name: 'anonymous', actions: ['Read:public', 'List:public'] },
    ]
    writeFileSync(config, JSON.stringify({ identities }))
    this.port = await this.#ports.next()
    const flags = [`-s3.port=${this.port}`, `-s3.port.grpc=${await this.#ports.next()}`, '-s3.port.iceberg=0']
    for (const part of ['master', 'volume', 'filer'])
      flags.push(
        `-${part}.port=${await this.#ports.next()}`,
        `-${part}.port.grpc=${await this.#ports.next()}`,
      )
    flags.push('-ip=127.0.0.1', '-ip.bind=127.0.0.1', '-s3.ip.bind=127.0.0.1', '-master.telemetry=false')
    flags.push('-master.volumeSizeLimitMB=64', '-volume.max=200', '-volume.minFreeSpace=10MiB')
    this.#child = spawn('weed', ['server', '-s3', `-s3.config=${config}`, `-dir=${this.#folder}`, ...flags], {
      cwd: this.#folder,
      stdio: 'ignore',
    })
    process.on('exit', this.#kill)
    const patiently = (step: () => Promise<void>) =>
      until(() => step().then(() => true), { within: 90_000, why: 'SeaweedFS to start' })
    for (const bucket of buckets) {
      await patiently(() => this.#send(bucket, { method: 'PUT' }))
      await patiently(() => this.put(bucket, 'ready', 'ready'))
      await this.delete(bucket, 'ready')
    }
  }

  async #send(path: string, init: RequestInit): Promise<void> {
    const response = await this.#client.fetch(
      `${this.endpoint}/${path.split('/').map(encodeURIComponent).join('/')}`,
      init,
    )
    const text = await response.text()
    if (!response.ok && !text.includes('BucketAlready'))
      throw new Error(`${init.method} ${path}: ${response.status} ${text}`)
  }
}
