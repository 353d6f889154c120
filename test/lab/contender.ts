import type { Host } from '../real/hosts/host.ts'
import type { Lab } from './lab.ts'

/** A way to keep the site up: one column of the table. `contenders/all.ts` lists them. */
export interface Contender {
  /** For `--contender`, and the head of its column. */
  readonly name: string
  /** What it is, for `--help`. */
  readonly summary: string
  /** For Constellation, whether access control is on. */
  readonly access?: 'off' | 'on'
  /** The systemd unit of its agent. */
  readonly unit: string
  /**
   * Makes three new hosts serve `SITE` at `FLOATING_ADDRESS`. Each runs one copy of the image `nginx`, which `admin` has
   * started with `docker compose` from the file `COMPOSE_FILE`.
   */
  install(lab: Lab): Promise<void>
  /** Why the cluster is not whole; null if it is. The lab itself sees to it that every Traefik reaches all copies. */
  trouble(lab: Lab): Promise<string | null>
  /** The host that leads Raft. */
  leader(lab: Lab): Promise<Host>
  /** Makes a host the leader. Without this, the lab restarts the agent of the leader until one leads that suits it. */
  makeLeader?(host: Host): Promise<void>
  /** Whether the agent on `witness` has declared a host dead. A pulled cable stays out until then, and until the visitor is served. */
  isGone?(witness: Host, host: Host): Promise<boolean>
  /** A text that changes whenever the routes for the Traefik of this host do. It is asked four times a second. */
  routesVersion?(host: Host): Promise<string>
  /** The shell command for root that routes `NAME.example.com` to a port of its host. It should start fast: its time counts. */
  register(name: string, port: number): string
  /** Ends such a route on the host that has registered it. */
  deregister(lab: Lab, host: Host, name: string): Promise<unknown>
  /** Counters that stand still unless something flaps, by names that people can read. The lab itself watches the address. */
  counters(lab: Lab): Promise<Record<string, number>>
  /**
   * What `constellation status` finds on this host. Only a contender that has this is held to the targets and the
   * invariants, and plays the faults of `rows/faults.ts`.
   */
  findings?(host: Host): Promise<readonly Found[]>
  /** Asks an agent for `/api/v1/PATH`. Other contenders have no `status`, so `truth/watch.ts` does not judge them. */
  api?<T>(host: Host, path: string): Promise<T>
}

/** One finding of `constellation status`. */
export interface Found {
  readonly code: string
  readonly node: string | null
  readonly seen: string
}
