/* The rule `login`: a visitor without a password, or with a former one, never sees a guarded page, and one with the password does. */

import { setTimeout as sleep } from 'node:timers/promises'
import type { Finding } from '../../agent/findings/finding.ts'
import { type Cluster, GRACE_SECONDS } from './cluster.ts'
import { credentialsOf, type LabelLogin, type Spec, siteOf } from './compose.ts'
import { type Entrance, entranceOf, GUARDS, type Guard, isInLabels } from './guards.ts'
import type { Project } from './model.ts'
import { api } from './observe.ts'
import { type Violation, violation } from './oracle.ts'
import type { Host } from './rigs/rig.ts'
import { ADMIN_PATH, PAGE } from './rigs/rig.ts'

/** The pause between two requests, and how long a Traefik may take to learn of a change. That is patience on a busy machine, not a bound on the product. */
const PACE = { pauseMs: 500, learningMsMax: 40_000 }
/** The routers of a service that has gone stay for the grace period, and Traefik needs a moment to drop them. */
const AFTER_GRACE_MS = 1000 * GRACE_SECONDS + 5_000
const REFUSALS = [401, 503]

/** A guard that is in force, and the hosts on which the visitor keeps trying it. */
interface Trial {
  readonly ended: AbortController
  readonly hosts: Set<Host>
  /** The numbers of the passwords that a deploy has replaced. */
  readonly formerPasswords: Set<number>
}

/** The number of the password that a request has; null for none. */
type Password = number | null

export class Visitor {
  readonly #cluster: Pick<Cluster, 'living' | 'rig'>
  readonly #log: (text: string) => void
  readonly #pace: typeof PACE
  readonly #trials = new Map<Project, Map<Guard, Trial>>()
  readonly #seen: Violation[] = []
  /** When each project last changed to a version that lacks one of its logins, or has a former password. */
  readonly #lackingSinceMs = new Map<Project, number>()

  constructor(cluster: Pick<Cluster, 'living' | 'rig'>, log: (text: string) => void, pace = PACE) {
    this.#pace = pace
    this.#cluster = cluster
    this.#log = log
  }

  /** The guards of a project that are in force. */
  guardsOf(project: Project): Guard[] {
    return [...(this.#trials.get(project)?.keys() ?? [])]
  }

  /** Waits until each host refuses what these guards protect. From then on the visitor asks it again and again, also during commands. */
  async keepOut(project: Project, guards: readonly Guard[], hosts = this.#cluster.living): Promise<void> {
    const begun = guards.flatMap((guard) => {
      const trial = this.#trials
        .getOrInsert(project, new Map())
        .getOrInsert(guard, { ended: new AbortController(), hosts: new Set(), formerPasswords: new Set() })
      const fresh = hosts.filter((host) => !trial.hosts.has(host))
      for (const host of fresh) trial.hosts.add(host)
      return fresh.map(async (host) => {
        await this.#within(async () => {
          const answer = await this.#ask(host, entranceOf(project, guard))
          return guard === 'port' ? answer !== 'page' : REFUSALS.includes(Number(answer))
        })
        void this.#keepAsking(project, guard, host, trial)
      })
    })
    await Promise.all(begun)
  }

  /** Somebody is about to deploy this file. Its password may then work, also if it is a former one. Returns the function that takes this back. */
  expectPassword(project: Project, { logins = [], password = 0 }: Spec): () => void {
    const lists = logins
      .flatMap((guard) => this.#trials.get(project)?.get(guard) ?? [])
      .map(({ formerPasswords }) => formerPasswords)
      .filter((former) => former.has(password))
    for (const former of lists) former.delete(password)
    return () => {
      for (const former of lists) former.add(password)
    }
  }

  /** The deploy of this file is done. From now on the visitor tries all other passwords too, and gives no Traefik time to learn of that. */
  retirePasswords(project: Project, { logins = [], password = 0 }: Spec): void {
    for (const guard of logins)
      for (const other of passwordsOf(project))
        if (other !== password) this.#trials.get(project)?.get(guard)?.formerPasswords.add(other)
  }

  /** Somebody with the right to deploy is about to remove these guards on purpose. */
  letIn(project: Project, guards: readonly Guard[] = GUARDS): void {
    for (const guard of guards) {
      this.#trials.get(project)?.get(guard)?.ended.abort()
      this.#trials.get(project)?.delete(guard)
    }
  }

  /** Ends all requests. */
  leave(): void {
    for (const project of this.#trials.keys()) this.letIn(project)
  }

  /** Notes that a command has ended. If the version lacks a login or its password now, the next check waits until the routers of that login are gone. */
  noteChange(project: Project): void {
    const trials = [...(this.#trials.get(project)?.values() ?? [])]
    const isOutdated = trials.some(({ formerPasswords }) =>
      formerPasswords.has(project.deployed?.password ?? 0),
    )
    if (isOutdated || this.loginsLacking(project, project.deployed).length > 0)
      this.#lackingSinceMs.set(project, Date.now())
  }

  /** The logins in force that belong in the labels of a file, and are not there. */
  loginsLacking(project: Project, spec: Spec | null): LabelLogin[] {
    return this.guardsOf(project)
      .filter(isInLabels)
      .filter((guard) => !spec?.logins?.includes(guard))
  }

  /**
   * Returns the pages that the visitor has seen since the last check, and the routes of these projects that do not take the password.
   * @param isOutOfReach Tells whether a host can send requests to no `db` of a project, and may therefore answer 503.
   */
  async check(
    running: readonly Project[],
    isOutOfReach = (_project: Project, _from: Host): boolean => false,
  ): Promise<Violation[]> {
    const lackingMs = Math.max(0, ...this.#lackingSinceMs.values())
    await sleep(Math.max(0, lackingMs + AFTER_GRACE_MS - Date.now()))
    const routed = running.flatMap((project) =>
      routesOf(project).map((guard) =>
        this.#requirePage(project, guard, passwordsOf(project), (host) => isOutOfReach(project, host)),
      ),
    )
    return [...(await Promise.all(routed)).flat(), ...this.#seen.splice(0)]
  }

  /** Reports the routes of a project that do not serve everybody, although it has no login. */
  async requireOpen(project: Project): Promise<Violation[]> {
    return (
      await Promise.all(routesOf(project).map((guard) => this.#requirePage(project, guard, [null])))
    ).flat()
  }

  async #keepAsking(project: Project, guard: Guard, host: Host, trial: Trial): Promise<void> {
    const [entrance, ended] = [entranceOf(project, guard), trial.ended.signal]
    this.#log(`The visitor begins to try ${describe(entrance, host)}`)
    for (; !ended.aborted; await sleep(this.#pace.pauseMs))
      for (const password of [null, ...trial.formerPasswords]) {
        if (!host.isOn || (await this.#ask(host, entrance, password)) !== 'page' || ended.aborted) continue
        // A deploy may have brought this password back during the request.
        if (password !== null && !trial.formerPasswords.has(password)) continue
        const who = password === null ? 'without a password' : `with the former password ${password}`
        const text = `a visitor ${who} has seen ${describe(entrance, host)}`
        this.#log(`At ${new Date().toISOString()}, ${text}`)
        this.#seen.push(
          violation('login', `${password === null ? 'open' : 'former-password'}-${guard}`, text),
        )
        // What is wrong counts from now on, so that one fault is reported once.
        this.letIn(project, [guard])
      }
  }

  /**
   * A route that is closed for those with the password too must have a finding. One without a login must never be closed.
   * @param passwords One of them must work. After a failed deploy it is open which, and `#keepAsking` reports a former one.
   */
  async #requirePage(
    project: Project,
    guard: Guard,
    passwords: readonly Password[],
    isOutOfReach = (_from: Host): boolean => false,
  ): Promise<Violation[]> {
    const [entrance, hasPassword] = [entranceOf(project, guard), !passwords.includes(null)]
    const found = this.#cluster.living.map(async (host) => {
      let answer: number | string = ''
      const isRight = await this.#within(async () => {
        for (const password of passwords) {
          answer = await this.#ask(host, entrance, password)
          if (answer === 'page') return true
          // A login before the closed route answers 401 to all other passwords.
          if (answer === 503)
            return isOutOfReach(host) || (hasPassword && (await isSaidToBeClosed(host, project, guard)))
        }
        return false
      })
      const who = hasPassword ? 'a visitor with the password' : 'a visitor who needs no password'
      const text = `${who} gets ${answer} for ${describe(entrance, host)}`
      if (isRight && answer !== 'page')
        this.#log(
          `${text}, ${isOutOfReach(host) ? 'since its service is out of reach' : 'and a finding says so'}`,
        )
      return isRight ? [] : [violation('login', hasPassword ? 'locked-out' : 'still-closed', text)]
    })
    return (await Promise.all(found)).flat()
  }

  /** Returns whether a condition comes true in time. */
  async #within(condition: () => Promise<boolean>): Promise<boolean> {
    const { pauseMs, learningMsMax } = this.#pace
    for (const endMs = Date.now() + learningMsMax; Date.now() < endMs; await sleep(pauseMs))
      if (await condition()) return true
    return false
  }

  /** Returns `page` if the application has answered, or else the status or the error. */
  async #ask(
    host: Host,
    { port, site, path }: Entrance,
    password: Password = null,
  ): Promise<number | string> {
    const headers = password === null ? {} : { authorization: `Basic ${btoa(credentialsOf(password))}` }
    return this.#cluster.rig.get(host, port, path, { ...headers, host: site }).then(
      ({ status, text }) => (text.includes(PAGE) ? 'page' : status),
      (error: Error) => `"${error.message}"`,
    )
  }
}

/** The routes of the version that runs, named by the guards that they can have. */
function routesOf({ deployed, isVisited }: Project): Guard[] {
  if (!isVisited) return []
  return [
    ...(deployed?.isRouted ? (['labels', 'path'] as const) : []),
    ...(deployed?.hasDomain ? (['middleware'] as const) : []),
  ]
}

/** The numbers of all passwords that a project has had, newest first. */
function passwordsOf({ lastPassword }: Project): number[] {
  return Array.from({ length: lastPassword + 1 }, (_, at) => lastPassword - at)
}

/** A finding about the guarded path does not account for the rest of its host name. */
async function isSaidToBeClosed(host: Host, project: Project, guard: Guard): Promise<boolean> {
  const [{ name }, ofPath] = [project, `${siteOf(project)}${ADMIN_PATH} keeps `]
  const { findings } = await api<{ findings: Finding[] }>(host, 'findings').catch(() => ({ findings: [] }))
  return findings.some(
    (each) =>
      each.code === 'route-closed' &&
      (each.project === name || each.service?.includes(name)) &&
      (guard === 'path' || !each.seen.includes(ofPath)),
  )
}

function describe({ port, site, path }: Entrance, { name }: Host): string {
  return port === 80 ? `${site}${path} on ${name}` : `port ${port} of ${name}`
}
