import { isLike } from '../../../../consensus/records/json.ts'
import { projectOf } from '../../../../providers/projects/model/groups.ts'
import type { ProjectStore } from '../../../../providers/projects/model/store.ts'
import { Intake } from '../../../../providers/projects/requests/intake.ts'
import { enableAccessLogs, RequestOwners } from '../../../../providers/projects/requests/owners.ts'
import {
  RecentRequestStore,
  type RequestPage,
  type RequestQuery,
} from '../../../../providers/projects/requests/recent.ts'
import type { PartMap } from '../../../../providers/traefik/parts/part.ts'
import type { Additions } from '../../../../providers/traefik/view/additions.ts'
import { inTurns, SharedSteps } from '../../../../runtime/steps.ts'
import type { Host } from '../../../contract/host.ts'
import type { RequestLog } from '../../../contract/views.ts'
import { isTraefik } from '../../traefik/poller.ts'
import { RECENT_MS } from '../../traefik/pollers.ts'

/** One host's answer to a query for the recent HTTP requests of a project. */
export interface HostRequests extends RequestPage {
  readonly notes: readonly string[]
}

const LOSS_TOLD_MS = 600_000
const FORGOTTEN = 'the agent has started in the last 10 minutes, and has forgotten any earlier requests'
const SKIPPED =
  'requests may have been skipped in the last 10 minutes, because they came faster than the agent reads them'
const NOT_SENT =
  'Traefik does not send its requests; run `sudo constellation traefik update` there, one host at a time. For a Traefik or an accessLog of your own, see docs/reference/projects/figures.md'
const REFUSED =
  'the agent refuses the requests that Traefik sends; give accessLog.otlp.http the headers of providers.http, with the token and the secret of this host'

/** Keeps the recent HTTP requests from the access logs of the Traefiks that poll this agent. It exists only while `projects.requests` is on. */
export class RequestRecorder implements RequestLog {
  readonly #host: Host
  readonly #store: Pick<ProjectStore, 'projects'>
  readonly #intake: Intake
  readonly #forgotAtMs: number
  readonly #owners = new RequestOwners()
  readonly #recent = new RecentRequestStore()
  #parts: PartMap | null = null
  #isRefused = false
  #learnt = Promise.resolve()
  readonly #learning = new SharedSteps(() => this.#owners.learn(this.#parts as PartMap))

  constructor(host: Host, store: Pick<ProjectStore, 'projects'>, isAgentStart: boolean) {
    this.#host = host
    this.#store = store
    this.#intake = new Intake(host.clock)
    this.#forgotAtMs = isAgentStart ? host.clock.wall() : Number.NEGATIVE_INFINITY
  }

  /** Forgets the recorded HTTP requests of projects that were removed. */
  followProjects(): void {
    const records = this.#store.projects.values.values()
    const present = records.filter(({ wanted }) => wanted === 'running' || wanted === 'stopped')
    this.#recent.keep(new Set(present.map(projectOf)), this.#host.clock.wall())
  }

  additions(parts: PartMap, routes: Additions['routes']): Additions['routes'] {
    if (parts !== this.#parts) {
      this.#parts = parts
      this.#learnt = inTurns(this.#learning.run()).catch((err) =>
        this.#host.log.error({ err }, 'cannot assign the routes to projects'),
      )
    }
    return enableAccessLogs(parts, routes)
  }

  noteFallback(...[server, copy]: Parameters<RequestLog['noteFallback']>): void {
    this.#owners.noteFallback(server, copy, this.#host.clock.wall())
  }

  /** Records the HTTP requests in a compressed batch of Traefik's access log. */
  async take(body: Buffer): Promise<void> {
    this.#isRefused = false
    const requests = await this.#intake.read(body)
    await this.#learnt
    for (const request of requests) {
      const tunnel = this.#host.views.directRoutes?.tunnelOf(request.server)
      const owner = this.#owners.of(tunnel === undefined ? request : { ...request, server: tunnel })
      if (owner !== null) this.#recent.add(owner, request)
    }
  }

  /** Notes that the agent has rejected a batch of Traefik's access log with this HTTP status. */
  failed(status: number): void {
    if (status === 403) this.#isRefused = true
    else this.#intake.skip()
  }

  /** Returns this host's recorded HTTP requests to the node that collects them from all hosts. @throws Error if the question is no `RequestQuery` */
  report(question: unknown): HostRequests {
    if (!isLike({ project: '', status: '', limit: 0, after: 0 }, question))
      throw new Error('that is no question for requests')
    const nowMs = this.#host.clock.wall()
    const polls = (this.#host.views.traefik?.polls.list() ?? []).filter(
      ({ userAgent, time }) => isTraefik(userAgent) && nowMs - Date.parse(time) < RECENT_MS,
    )
    const latest = Map.groupBy(polls, ({ address }) => address).values()
    const notes = [
      ...(latest.some(([poll]) => !poll?.sendsRequests) ? [NOT_SENT] : []),
      ...(this.#isRefused ? [REFUSED] : []),
      ...(nowMs - this.#intake.skippedAtMs < LOSS_TOLD_MS ? [SKIPPED] : []),
      ...(nowMs - this.#forgotAtMs < LOSS_TOLD_MS ? [FORGOTTEN] : []),
    ]
    return { ...this.#recent.page(question as RequestQuery), notes }
  }
}
