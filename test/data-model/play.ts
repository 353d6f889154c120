/* One sequence while it is played: its model, and what operations need to act on the hosts. */

import { constants, mkdirSync, writeFileSync } from 'node:fs'
import type { ProjectDetail } from '../../agent/features/projects/contract/answers.ts'
import { shellQuote } from '../../runtime/shell-quote.ts'
import type { Finished } from '../real/command.ts'
import { audit } from './audit.ts'
import { Claims } from './claims.ts'
import type { Cluster } from './cluster.ts'
import { composeFile, folderOf, type Mount, type Spec } from './compose.ts'
import { guardsAddedBy, guardsRemovedBy, loginsKeptIn } from './guards.ts'
import { checkLibraries } from './libraries.ts'
import { checkServers } from './meddling.ts'
import { type Contents, either, Model, type Possible, type Project } from './model.ts'
import { onHost } from './observe.ts'
import {
  judgeOutput,
  judgePrinted,
  judgeRefusal,
  RULES,
  type Rule,
  type Violation,
  violation,
} from './oracle.ts'
import { startPulse } from './pulse.ts'
import type { Host } from './rigs/rig.ts'
import { checkSealed } from './sealed.ts'
import { Visitor } from './visitor.ts'
import { type Look, Watch } from './watch.ts'

const FIRST_PORT = 9000
const FILE_BYTES = 8192
const COMMAND_SECONDS_MAX = 240
/** The exit codes of a change that may still come about: the product's own, and that of `timeout`. */
const OPEN = [75, 124]
const PROGRESS = /^ {2}n\d {2}|^Failed: /m
/** The change has come about, and its version lacks a login that the route keeps (domains.md, "A route keeps its guard"). The rule `login` judges that route. */
const DONE_BUT_CLOSED = /^Failed: (.*, but )?(\S+|a route) is closed: /m
/** The commands that a colleague who may only operate can give. */
const OPERATING = /^projects (stop|start|rollback|backup) p\S+( \d+)?( --yes)? *$/
const TAKEN = /the volume "([^"]+)" on (n\d) is in use for something else/g
/** The restore of a removed project goes on without this store (backups.md, "Replaced data"). */
const LEFT_BEHIND = /^The backup lacks .*\b([a-z]\d+)[xy]*\b.*\. It stays behind with the replaced data/gm
const OVERWRITE = '--overwrite compose.yaml --overwrite compose.override.yaml'
const UNUSED = /(n\d) also has data of "\S+"; they are kept, and not used/g

export interface PlayOptions {
  readonly rules: readonly Rule[]
  /** Takes the commands and their output. */
  log(text: string): void
}

/** What a command does to the model if it succeeds. */
export interface Effect {
  /** The file that runs afterwards. */
  readonly spec?: Spec
  /** The older data that the user has asked for. */
  readonly contents?: Contents
  /** Is awaited after a command with `--detach` has been accepted. The change may then come about or not. */
  readonly interruption?: () => Promise<void>
  /** It comes from a colleague who may only operate, and root does not repeat it. */
  readonly isByColleague?: boolean
  /** Makes the change through the API, in place of the command. */
  readonly request?: () => Promise<Result>
}

export interface Result extends Finished {
  readonly isDone: boolean
  /** Standard output and standard error. */
  readonly text: string
}

export interface Change extends Result {
  /** It has ended before any host has done anything. */
  readonly isRefused: boolean
  /** It may still come about. */
  readonly isOpen: boolean
}

export class Play {
  readonly model = new Model()
  readonly cluster: Cluster
  readonly watch: Watch
  readonly visitor: Visitor
  /** Each sequence on the same hosts has its own, for its names and ports. */
  readonly number: number
  readonly prefix: string
  /** Those of the present step. */
  readonly violations: Violation[] = []
  /** All that the product has printed about each project, oldest first. */
  readonly printed = new Map<Project, string[]>()
  /** The mounts that edits have taken out, by their stores. */
  readonly dropped = new Map<string, Mount>()
  /** What became of each command: done, refused, failed or open. */
  readonly outcomes: string[] = []
  /** The next check asks for the places again, even if each marker is where it was. */
  auditsThoroughly = false
  readonly #options: PlayOptions
  readonly #claims = new Claims(this)
  /** What services may have found at a start since the last check. */
  #before = new Map<string, Possible>()
  #operatingCommands = 0

  constructor(cluster: Cluster, number: number, options: PlayOptions) {
    this.cluster = cluster
    this.number = number
    this.prefix = `p${number}`
    this.watch = new Watch(cluster, this.model, this.prefix)
    this.visitor = new Visitor(cluster, options.log)
    this.#options = options
  }

  get projects(): Project[] {
    return [...this.model.projects.values()]
  }

  /** The port for one more project. */
  nextPort(): number {
    return FIRST_PORT + 10 * this.number + this.model.projects.size
  }

  /** Writes into the log of this sequence. */
  readonly log = (text: string): void => this.#options.log(text)

  report(...violations: readonly Violation[]): void {
    this.violations.push(...violations.filter(({ rule }) => this.#options.rules.includes(rule)))
  }

  /** Changes the Compose file in the project's folder. */
  edit(project: Project, change: Partial<Spec>): void {
    project.file = { ...project.file, ...change }
    const folder = onHost(this.cluster.host(project.desk), folderOf(project))
    mkdirSync(folder, { recursive: true })
    // A file that keeps its size can be overwritten on a full disk too.
    const flag = constants.O_WRONLY | constants.O_CREAT
    writeFileSync(`${folder}/compose.yaml`, composeFile(project, project.file).padEnd(FILE_BYTES), {
      flag,
      flush: true,
    })
  }

  /** Runs a shell command on a host, and writes it into the log. */
  async shell(host: Host, command: string): Promise<Result> {
    const limited = `timeout ${COMMAND_SECONDS_MAX} sh -ec ${shellQuote(command)}`
    const finished = await host.run(limited, '', 2_000 * COMMAND_SECONDS_MAX)
    const text = `${finished.out}${finished.err}`
    this.#options.log(
      `${host.name}$ ${command}\n${text}[exit ${finished.code} after ${Math.round(finished.ms)} ms]`,
    )
    this.report(...judgePrinted(command, text))
    return { ...finished, text, isDone: finished.code === 0 }
  }

  /** Runs `constellation WORDS` where the user has the project's folder, or on another host while that one is off. */
  async command(project: Project, words: string, isByColleague = false): Promise<Result> {
    const desk = this.cluster.host(project.desk)
    const result = await this.#asSomebody(
      desk.isOn ? desk : this.cluster.living[0],
      project,
      project.overwritesEdits && words.startsWith('deploy ') ? `${words} ${OVERWRITE}` : words,
      isByColleague,
    )
    this.printed.set(project, [...(this.printed.get(project) ?? []), result.text])
    for (const [, volume, host] of result.text.matchAll(TAKEN)) project.takenNames.add(`${host} ${volume}`)
    for (const [, host] of result.text.matchAll(UNUSED))
      for (const { store } of project.file.mounts)
        if (this.model.store(store).wasDisposable) project.unusedNames.add(`${host} ${store}`)
    this.report(...judgeOutput(words, result.text))
    return result
  }

  /** A colleague gives every other command that operating covers. Root repeats one that turns out to need more. */
  async #asSomebody(host: Host, project: Project, words: string, isByColleague: boolean): Promise<Result> {
    const token = this.cluster.operatingToken
    if (token !== null && (isByColleague || (OPERATING.test(words) && this.#operatingCommands++ % 2 === 0))) {
      const before = await this.#state(project)
      const result = await this.shell(host, `CONSTELLATION_HTTP_TOKEN=${token} constellation ${words}`)
      if (!result.text.includes('Permission denied: token')) return result
      if (!result.text.includes('which this needs because'))
        this.report(violation('refusal', 'operate', `"${words}" was denied without a reason`))
      if (project.mustRun) this.report(...judgeRefusal(words, before, await this.#state(project)))
      if (isByColleague) return result
    }
    return this.shell(host, `constellation ${words}`)
  }

  /** Runs a command that changes a project, waits for the end of the change, and tells the model. */
  async change(project: Project, words: string, effect: Effect = {}): Promise<Change> {
    const [{ model, watch, visitor }, { spec, contents, interruption, isByColleague }] = [this, effect]
    const [left, stateBefore] = [model.contentsOf(project), await this.#state(project)]
    const { summary, standby } = (await watch.detail(project)) ?? {}
    // At any moment, the product may change a project that should run and is down, or begin a conversion that has waited for a probation.
    const isAtRest = (project.mustRun || summary?.wanted === 'stopped') && standby?.state !== 'converting'
    const isDeploy = words.startsWith('deploy ')
    // The steps of the hosts tell a deploy that has failed from one that was refused.
    const isVerbose = isDeploy && this.cluster.hasVerboseDeploy
    const removed = guardsRemovedBy(words, spec)
    const paused = visitor.guardsOf(project).filter((guard) => removed.includes(guard))
    visitor.letIn(project, paused)
    const retireAgain = isDeploy && spec ? visitor.expectPassword(project, spec) : undefined
    const endPulse = await startPulse(this, project)
    const printed = await (effect.request?.() ??
      this.command(project, isVerbose ? `${words} --verbose` : words, isByColleague))
    const ended = { ...printed, isDone: printed.isDone || DONE_BUT_CLOSED.test(printed.text) }
    if (printed.isDone) this.report(...(await this.#claims.judgeDone(project, words, printed.text)))
    if (ended.isDone)
      await visitor.keepOut(project, [...guardsAddedBy(words, spec), ...loginsKeptIn(project, printed.text)])
    const mayReturn = printed.text.includes('brings back the former definition')
    if (ended.isDone && isDeploy && spec && !mayReturn) visitor.retirePasswords(project, spec)
    const isInterrupted = ended.isDone && interruption !== undefined
    if (isInterrupted) await interruption()
    const result = { ...ended, isDone: ended.isDone && !isInterrupted }
    const isOpen = isInterrupted || OPEN.includes(result.code ?? 0)
    const isRefused = !result.isDone && !isOpen && !PROGRESS.test(result.text)
    this.outcomes.push(result.isDone ? 'done' : isOpen ? 'open' : isRefused ? 'refused' : 'failed')
    if (isRefused) retireAgain?.()
    if (isRefused) await visitor.keepOut(project, paused)
    if (isRefused && isAtRest) this.report(...judgeRefusal(words, stateBefore, await this.#state(project)))
    const detail = await watch.atRest(project)
    if (contents !== undefined && (result.isDone || isOpen)) {
      model.setBack(project, contents)
      if (isOpen) for (const [id, possible] of left) model.allow(model.store(id), possible)
    }
    const behind = [...result.text.matchAll(LEFT_BEHIND)].map(([, id = '']) => id)
    const emptied = behind.filter((id) => result.isDone && model.stores.has(id) && !contents?.has(id))
    model.setBack(project, new Map(emptied.map((id) => [id, ['']])))
    // A start on the data that the user has asked for is no fault, even if the product then goes back (backups.md, "A restore whose start fails").
    for (const [id, possible] of contents ?? []) this.allowAtStart(id, possible)
    // A deploy can fail in its conversion after its version has been rolled out.
    const hasTakenEffect = result.isDone || isOpen || isDeploy
    this.#follow(project, detail, hasTakenEffect ? spec : undefined, left, result.isDone)
    await endPulse(contents === undefined && !isInterrupted)
    visitor.noteChange(project)
    project.isStopping =
      detail?.summary.wanted === 'stopped' &&
      !result.isDone &&
      (project.isStopping || result.text.includes('The stop stays in force'))
    if (project.isStopping) project.mustRun = false
    if (result.isDone)
      project.mustRun =
        detail?.summary.wanted === 'running' &&
        detail.summary.version !== null &&
        (project.mustRun || !this.#mayLackData(project))
    return { ...result, isRefused, isOpen }
  }

  /** Lets a service find this at a start before the next check. */
  allowAtStart(store: string, possible: Possible): void {
    const before = this.#before.get(store)
    this.#before.set(store, before === undefined ? possible : either(before, possible))
  }

  /** Writes into the log what the product says about each project. */
  async logState(): Promise<void> {
    for (const { name } of this.projects)
      await this.shell(this.cluster.living[0], `constellation projects ${name}`)
  }

  /**
   * Judges the state of all projects by the rules, and has the services of `writers` write their next markers.
   * @param instead the rules that are broken in place of others after this step
   */
  async check(writers: readonly Project[], instead: Partial<Record<Rule, Rule>> = {}): Promise<Look> {
    const meant = (rule: Rule): Rule => instead[rule] ?? rule
    const rules = RULES.filter(
      (rule) => this.#options.rules.includes(meant(rule)) && (rule !== '4' || !this.cluster.hasFullDisk),
    )
    const { look, violations } = await this.watch.settle(this.#before, rules)
    this.report(...violations.map((each) => ({ ...each, rule: meant(each.rule) })))
    // A service needs room to start. What a full disk keeps down must come back when there is room again.
    const excused = this.cluster.hasFullDisk ? this.projects.filter(({ mustRun }) => mustRun) : []
    this.watch.enterSeen(look)
    if (this.#options.rules.includes('listed')) await audit(this, look)
    this.watch.adopt(look)
    this.model.noteStates(Date.now())
    if (this.#options.rules.includes('claims')) this.report(...(await this.#claims.judge(look.running)))
    for (const project of excused) project.mustRun = true
    this.#before = new Map([...this.model.stores.values()].map(({ id, possible }) => [id, possible]))
    await this.watch.write(look, writers)
    this.#claims.noteMarkers()
    await checkLibraries(this)
    await checkSealed(this)
    checkServers(this)
    const running = this.cluster.hasFullDisk ? [] : this.projects.filter(({ mustRun }) => mustRun)
    const { drained, cutOff } = this.cluster
    // A drained host gets no requests (placement.md, "Cordon and drain"), and none passes a pulled cable.
    const isOutOfReach = ({ name }: Project, from: Host): boolean => {
      const copies = look.running.filter(({ project, service }) => project === name && service === 'db')
      const isApart = (host: string): boolean => (host === cutOff) !== (from.name === cutOff)
      return copies.length > 0 && copies.every(({ host }) => host === drained || isApart(host))
    }
    if (this.#options.rules.includes('login'))
      this.report(...(await this.visitor.check(running, isOutOfReach)))
    for (const { id, possible } of this.model.stores.values()) this.allowAtStart(id, possible)
    return look
  }

  /** Follows the product to the version that it runs now. */
  #follow(
    project: Project,
    detail: ProjectDetail | null,
    spec: Spec | undefined,
    left: Contents,
    isDone: boolean,
  ): void {
    if (detail === null) {
      this.model.setDeployed(project, null)
      return
    }
    const { version } = detail.summary
    const last = [...project.versions.values()].at(-1)
    project.hadPool ||= (detail.groups ?? [detail]).some(({ standby }) => standby !== undefined)
    const isNew = version !== null && !project.versions.has(version)
    const next = (isNew || isDone ? spec : undefined) ?? project.deployed ?? spec ?? project.file
    if (isNew && last !== undefined) Object.assign(last, { left, leftAtMs: Date.now() })
    if (isNew) project.versions.set(version, { spec: next, left: new Map(), leftAtMs: Date.now() })
    this.model.setDeployed(project, next)
  }

  #mayLackData(project: Project): boolean {
    return this.model.storesOf(project).some(({ mayBeGone }) => mayBeGone)
  }

  /** What a refusal must leave as it is. */
  async #state(project: Project): Promise<string> {
    const detail = await this.watch.detail(project)
    const { running } = await this.watch.services()
    const ids = running
      .filter((each) => each.project === project.name && !project.isDisturbed)
      .map(({ id }) => id.slice(0, 8))
    const { version, wanted, placement } = detail?.summary ?? {}
    const targets = detail?.backups?.targets.map(({ address }) => address)
    return JSON.stringify([
      version,
      wanted,
      placement,
      detail?.standby?.epoch,
      detail?.data,
      targets,
      ids.sort(),
    ])
  }
}
