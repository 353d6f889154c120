import type { Logger } from 'pino'
import type { PeerNames } from '../../cluster/peer-names/peer-names.ts'
import type { NodeSettings } from '../../cluster/settings/node-settings.ts'
import type { Config } from '../../config/types.ts'
import { finding } from '../../findings/finding.ts'
import type { AgentReadiness } from '../../findings/readiness.ts'
import type { FindingSource } from '../../findings/source.ts'
import type { Decisions } from '../../wiring/decisions.ts'
import type { Facts } from '../../wiring/facts.ts'
import type { DockerParts } from '../docker/part.ts'
import { bootIdOf } from './boot-id.ts'
import { TurnConditions } from './conditions.ts'
import { RebootTurns } from './reboot-lock.ts'

/** Two polls of a Traefik with its default interval. */
const PROXY_PAUSE_MS = 10_000

/** Builds what lets this node take its turn to reboot. */
export function composeTurns(
  settings: NodeSettings,
  { membership, catalog, health }: Facts,
  { consensus: { client }, leases }: Decisions,
  {
    peerNames,
    readiness,
    docker,
  }: { readonly peerNames: PeerNames; readonly readiness: AgentReadiness; readonly docker: DockerParts },
  log: Logger,
): RebootTurns {
  const conditions = new TurnConditions({
    client,
    membership,
    peerNames,
    catalog: catalog.store,
    health,
    leases,
    readiness,
    knowsContainers: () => docker.report?.().engine.connected === true,
  })
  const options = {
    bootId: bootIdOf(process.env),
    get pauseMs(): number {
      return PROXY_PAUSE_MS + (settings.running.publicDns?.ttlSeconds ?? 0) * 1000
    },
  }
  return new RebootTurns(options, { client, membership, conditions, log })
}

/** Tells of a turn that this node could not finish. After a timer has begun it, nobody else would. */
export function turnFindings({ node: { name } }: Config, turns: RebootTurns): FindingSource {
  return {
    async find() {
      const reasons = await turns.overdue()
      const seen = `${name} stays drained after its turn to reboot: ${reasons.join('; ')}`
      return reasons.length === 0 ? [] : [finding('reboot-unfinished', { node: name, seen })]
    },
  }
}
