import type { Socket } from 'node:net'
import type { Logger } from 'pino'
import type { Counter, Registry } from 'prom-client'
import type { ConsensusClient } from '../../../consensus/client.ts'
import type { RingStore } from '../../../discovery/keyring/ring-store.ts'
import { MetricGroup } from '../../../runtime/metrics.ts'
import { type KeyPair, readClientCa, readKeyPair } from '../../config/certificate-files.ts'
import type { Config, TlsConfig } from '../../config/types.ts'
import type { Peer } from '../access/caller.ts'
import type { ClusterAuthority } from './cluster-authority.ts'
import { type CertificateReport, TlsCredentials, whenChanged } from './credentials.ts'
import { Handshakes } from './handshakes.ts'

/** How this node serves HTTPS. */
export interface HttpsReport {
  readonly source: 'off' | 'files' | 'cluster'
  readonly address: string | null
  readonly certificate: CertificateReport | null
  /** Why there is no certificate, or why a newer one cannot be used. */
  readonly problem: string | null
}

interface HttpsCollaborators {
  readonly client: ConsensusClient
  readonly ring: RingStore
  readonly wall: () => number
  readonly now: () => number
  readonly log: Logger
  readonly metrics: Registry
}

/** HTTPS on this node, as the settings below `tls` ask for it. Without them it does nothing. */
export class Https {
  /** Where HTTPS is served, once it is. */
  address: string | null = null
  readonly #config: Config
  readonly #with: HttpsCollaborators
  readonly #refused: Counter<'reason'>
  #authority: ClusterAuthority | null = null
  #credentials: TlsCredentials | null = null
  #handshakes: Handshakes | null = null

  constructor(config: Config, collaborators: HttpsCollaborators) {
    this.#config = config
    this.#with = collaborators
    const tls = new MetricGroup(collaborators.metrics, 'constellation_tls_')
    this.#refused = tls.counter(
      'refused_total',
      'Refused HTTPS connections: handshake, client_certificate, plain_http, no_certificate, too_many unfinished handshakes.',
      ['reason'],
    )
    tls.readGauges(
      'certificate_expiry_timestamp_seconds',
      'When the certificate of the HTTPS port expires; 0 while there is none.',
      ['source'],
      () => {
        const { source, certificate } = this.report()
        return source === 'off' ? [] : [[source, certificate ? Date.parse(certificate.notAfter) / 1000 : 0]]
      },
    )
  }

  /** Null without `tls.auto`. Start it once consensus runs. */
  get authority(): ClusterAuthority | null {
    return this.#authority
  }

  /** Prepares the certificates. Call it before the keyring starts. */
  async start(): Promise<void> {
    const { tls } = this.#config
    if (tls === null) return
    const { files, clientCaFile } = tls
    const pair =
      files === null
        ? await this.#fromAuthority(tls)
        : whenChanged([files.cert, files.key], () => readKeyPair(files))
    const clientCa =
      clientCaFile === null ? null : whenChanged([clientCaFile], () => readClientCa(clientCaFile))
    this.#credentials = new TlsCredentials({ ...this.#with, pair, clientCa })
    // The files may be damaged before the first client comes.
    if (files !== null) this.#credentials.current()
  }

  async stop(): Promise<void> {
    this.#handshakes?.close()
  }

  /** Makes the function that takes new connections and passes them to `serve` after their handshake; null if TLS is off. */
  acceptor(
    pendingMax: number,
    serve: (socket: Socket, peer: Peer | null) => void,
  ): ((socket: Socket) => void) | null {
    const { tls } = this.#config
    if (tls === null || this.#credentials === null) return null
    const handshakes = new Handshakes(
      { ...tls, pendingMax },
      { ...this.#with, credentials: this.#credentials, refused: this.#refused, serve },
    )
    this.#handshakes = handshakes
    return (socket) => handshakes.accept(socket)
  }

  /** Takes another `tls.client_roles`. */
  configure({ tls }: Config): void {
    this.#handshakes?.configure({ clientRoles: tls?.clientRoles ?? {} })
  }

  report(): HttpsReport {
    if (this.#credentials === null) return { source: 'off', address: null, certificate: null, problem: null }
    return {
      source: this.#authority === null ? 'files' : 'cluster',
      address: this.address,
      ...this.#credentials.report(),
    }
  }

  async #fromAuthority({ lifetimeMs }: TlsConfig): Promise<() => KeyPair> {
    const { cluster, dataDir, node } = this.#config
    // Only a node that makes certificates loads the library for that.
    const { ClusterAuthority } = await import('./cluster-authority.ts')
    const { ownCertificate, ownHosts } = await import('./own-certificate.ts')
    const authority = new ClusterAuthority({ cluster: cluster.name, dataDir }, this.#with)
    await authority.open()
    this.#authority = authority
    return ownCertificate(
      { name: node.name, lifetimeMs },
      { authority, hosts: () => ownHosts(this.#config), wall: this.#with.wall },
    )
  }
}
