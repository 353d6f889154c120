import { X509Certificate } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { isIP } from 'node:net'
import { checkServerIdentity } from 'node:tls'
import { type ChannelCredentials, Client, credentials, Metadata, type ServiceError } from '@grpc/grpc-js'
import { decodeAscii, decodeText } from '../../runtime/encoding.ts'
import type { EndpointStatus, EtcdSettings } from '../engines/types.ts'
import { askSizes, askVersion, type Sizes } from './http-pages.ts'
import { message, ProtobufFields } from './protobuf.ts'
import { isOldVersion, oldVersionProblem } from './version.ts'

/** Enough to connect, and for etcd to hash a password. */
const GREETING_MS = 3000
const DEFAULT_QUOTA_BYTES = 2 ** 31
/** The metrics are a long page, and every agent asks every member. */
const METRICS_KEPT_MS = 300_000
/** A change of the endpoint waits for the metrics, so they get little time. */
const METRICS_MS = 1000

const asIs = (bytes: Buffer): Buffer => bytes
const decode = (bytes: Buffer): ProtobufFields => new ProtobufFields(bytes)

/** One connection to one endpoint of etcd. It is not used again after a failure. */
export class Connection {
  readonly url: string
  readonly #settings: EtcdSettings
  readonly #client: Client
  readonly #metadata = new Metadata()
  /** Each ends a call that is under way. */
  readonly #calls = new Set<(reason: Error) => void>()
  #metrics: { readonly sizes: Sizes; readonly at: number } | null = null

  /** @throws Error if a certificate cannot be read or has expired */
  constructor(url: string, settings: EtcdSettings) {
    this.url = url
    this.#settings = settings
    const { protocol, hostname, port } = new URL(url)
    const host = hostname.replace(/^\[|\]$/g, '')
    const isTls = protocol === 'https:'
    const target = `dns:${hostname}:${port || (isTls ? 443 : 80)}`
    this.#client = new Client(target, isTls ? tls(host, settings) : credentials.createInsecure(), {
      'grpc.enable_http_proxy': 0,
      'grpc.enable_retries': 0,
      'grpc.enable_channelz': 0,
      'grpc.use_local_subchannel_pool': 1,
      'grpc.service_config_disable_resolution': 1,
      'grpc.max_receive_message_length': -1,
      // The library always sends a server name, and Node refuses an address there. `tls` checks the true host.
      ...(isTls && isIP(host) !== 0 ? { 'grpc.ssl_target_name_override': 'localhost' } : {}),
    })
    // A member without a leader then refuses calls and ends watches. Otherwise it would stay silent.
    this.#metadata.set('hasleader', 'true')
  }

  /** Logs in, and asks the endpoint about itself. @throws Error */
  async greet(): Promise<EndpointStatus> {
    const { user, passwordFile, allowOldVersion } = this.#settings
    if (user !== null && passwordFile !== null && this.#metadata.get('token').length === 0) {
      const password = readAs(decodeText, passwordFile).replace(/\r?\n$/, '')
      const login = await this.call(
        'Auth/Authenticate',
        message({ 1: user, 2: password }),
        GREETING_MS,
      ).catch((error: Error) => {
        // Once etcd demands a login, it refuses a call, and the next connection logs in.
        if (/authentication is not enabled/.test(error.message)) return null
        throw error
      })
      if (login !== null) this.#metadata.set('token', login.text(2))
    }
    const status = await this.call('Maintenance/Status', message({}), GREETING_MS).catch((error: Error) => {
      // etcd 3.6 before 3.6.12 tells its status to root only.
      if (/permission denied/.test(error.message)) return new ProtobufFields(new Uint8Array())
      throw error
    })
    const version = status.text(2) || (await askVersion(this.url, tlsFiles(this.#settings), GREETING_MS))
    const isOld = isOldVersion(version)
    const { bytes, quota } = await this.#sizes(status)
    return {
      url: this.url,
      problem: isOld && !allowOldVersion ? oldVersionProblem(version) : null,
      version,
      isOld,
      bytes,
      // A negative quota in the status is decoded as a huge number.
      bytesMax: quota < 0 || !Number.isSafeInteger(quota) ? 0 : quota || DEFAULT_QUOTA_BYTES,
      isQuotaAssumed: quota === 0,
      isFull: status.text(8).includes('NOSPACE'),
    }
  }

  /** The status has the quota only from 3.6 on. The metrics supply what it lacks. */
  async #sizes(status: ProtobufFields): Promise<Sizes> {
    const [bytes, quota] = [status.number(3), status.number(12)]
    if (quota !== 0) return { bytes, quota }
    const at = performance.now()
    if (!this.#metrics?.sizes.quota || at - this.#metrics.at > METRICS_KEPT_MS) {
      const sizes = await askSizes(this.url, tlsFiles(this.#settings), METRICS_MS)
      // One slow answer must not turn a known quota into a guess.
      this.#metrics = { at, sizes: sizes.quota === 0 ? (this.#metrics?.sizes ?? sizes) : sizes }
    }
    const { sizes } = this.#metrics
    return { bytes: bytes || sizes.bytes, quota: sizes.quota }
  }

  /** @throws Error with etcd's words */
  call(method: string, request: Buffer, timeoutMs: number): Promise<ProtobufFields> {
    return new Promise((resolve, reject) => {
      const end = (reason: Error): void => {
        reject(reason)
        call.cancel()
      }
      const path = `/etcdserverpb.${method}`
      const options = { deadline: Date.now() + timeoutMs }
      const call = this.#client.makeUnaryRequest(
        path,
        asIs,
        decode,
        request,
        this.#metadata,
        options,
        (error, answer) => {
          this.#calls.delete(end)
          if (error === null) resolve(answer as ProtobufFields)
          else reject(plain(error))
        },
      )
      this.#calls.add(end)
    })
  }

  /** Runs a watch until it breaks or `onAnswer` throws. */
  watch(request: Buffer, onAnswer: (answer: ProtobufFields) => void): Promise<never> {
    return new Promise((_, reject) => {
      const stream = this.#client.makeBidiStreamRequest(
        '/etcdserverpb.Watch/Watch',
        asIs,
        decode,
        this.#metadata,
      )
      const end = (reason: Error): void => {
        this.#calls.delete(end)
        reject(reason)
        stream.cancel()
      }
      this.#calls.add(end)
      stream.on('data', (answer: ProtobufFields) => {
        try {
          if (this.#calls.has(end)) onAnswer(answer)
        } catch (error) {
          end(error as Error)
        }
      })
      stream.on('error', (error: ServiceError) => end(plain(error)))
      stream.on('end', () => end(new Error('the watch has ended')))
      stream.write(request)
    })
  }

  /** Calls that are under way fail with `reason`. */
  close(reason: Error): void {
    for (const end of this.#calls) end(reason)
    this.#client.close()
  }
}

/** @throws Error that names the file */
function readAs(decoded: (bytes: Uint8Array) => string, file: string): string {
  const bytes = readFileSync(file)
  try {
    return decoded(bytes)
  } catch (cause) {
    throw new Error(`${file}: ${(cause as Error).message}`, { cause })
  }
}

function tlsFiles({
  caFile,
  certFile,
  keyFile,
}: EtcdSettings): Record<'ca' | 'key' | 'cert', Buffer | undefined> {
  const [ca, key, cert] = [caFile, keyFile, certFile].map((file) =>
    file === null ? undefined : Buffer.from(readAs(decodeAscii, file)),
  )
  return { ca, key, cert }
}

function tls(host: string, settings: EtcdSettings): ChannelCredentials {
  const { ca, key, cert } = tlsFiles(settings)
  const end = cert ? new X509Certificate(cert).validToDate : null
  // etcd would only close the connection.
  if (end !== null && end.getTime() < Date.now())
    throw new Error(`the certificate in etcd.cert_file has expired on ${end.toISOString()}`)
  return credentials.createSsl(ca, key, cert, {
    checkServerIdentity: (_, certificate) => checkServerIdentity(host, certificate),
  })
}

/** Leaves out the times and notes of the library, so that one cause always has one text. */
function plain({ details }: ServiceError): Error {
  return new Error(
    details
      .replace(/^Deadline exceeded.*/s, 'no answer in time')
      .replace(/^No connection established\. Last error: (Error: )?/, '')
      .replace(/ \(\d{4}-[\dT:.-]+Z\)|\.? Resolution note:.*/gs, '')
      .trim(),
  )
}
