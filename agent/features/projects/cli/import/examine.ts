import { resolve } from 'node:path'
import { ComposeError } from '../../../../../providers/compose/errors.ts'
import { fieldOf } from '../../../../../providers/compose/values.ts'
import { offered } from '../../../../../providers/projects/spec/environment.ts'
import { remarkOf } from '../../../../../providers/projects/spec/load.ts'
import { adviceOf, CodedError } from '../../../../../runtime/errors.ts'
import { listed } from '../../../../../runtime/words.ts'
import type { ApiClient } from '../../../../cli/api-client.ts'
import type { CliIo } from '../../../../cli/io.ts'
import { NO_LEADER } from '../../../../cli/no-leader.ts'
import type { DeployPlan, Refusal } from '../../contract/deploy/plan.ts'
import { isRefusedAs, pathOf } from '../calls.ts'
import { DeployCommandLine } from '../deploy/command-line.ts'
import { deployCommand } from '../deploy/deploy-command.ts'
import { prepareDeploy } from '../deploy/request.ts'
import { sendDeploy } from '../deploy/writable-folders.ts'
import { deployWords, type ProjectFiles, readerOf } from './deploy-words.ts'
import { compare } from './differences.ts'
import type { HostDocker, Inspection } from './host-docker.ts'
import { type Manager, managerOf } from './managers.ts'
import { diskWith } from './new-files.ts'
import { findFiles, labelledFolder } from './project-files.ts'
import { runningImages } from './running-images.ts'
import { copiedMounts, effectsOnOthers, isReachedHere } from './surroundings.ts'
import { unsavedFiles } from './unsaved-files.ts'
import type { Workload } from './workloads.ts'

/** The host on which an import runs. */
export interface ImportHost {
  readonly io: CliIo
  readonly api: ApiClient
  readonly docker: HostDocker
  /** The name of this host in the cluster. */
  readonly node: string
  /** How many hosts of the cluster run projects. */
  readonly hosts: number
  readonly containers: readonly Inspection[]
  /** The projects that the cluster already runs. */
  readonly deployed: ReadonlySet<string>
}

/** What an import of a Compose project would do. */
export interface Examined {
  readonly project: Workload
  readonly manager: Manager | null
  /** Null if the files cannot be found or read. */
  readonly deploy: {
    readonly files: ProjectFiles
    /** The arguments of `constellation deploy`, of which the first is the folder. */
    readonly words: readonly string[]
    /** Further arguments of the first deploy, which stay in force. */
    readonly firstWords: readonly string[]
    readonly plan: DeployPlan
  } | null
  /** Why the import is refused, apart from the refusals of the plan. */
  readonly refusals: readonly Refusal[]
  /** What the user must agree to for this project, so that `--all` leaves it out. */
  readonly cautions: readonly string[]
  readonly notes: readonly string[]
}

/** Tells whether a project is imported by `--all`, only if it is named, or not at all. */
export function verdictOf({ deploy, refusals, cautions }: Examined): 'ready' | 'by name' | 'refused' {
  if (deploy === null || refusals.length + deploy.plan.refusals.length > 0) return 'refused'
  return cautions.length > 0 ? 'by name' : 'ready'
}

/** Finds the files of a project, plans their deploy, and compares them with what runs. It changes nothing. @param output the folder for a copy of the files */
export async function examine(host: ImportHost, project: Workload, output = project.name): Promise<Examined> {
  const manager = managerOf(labelledFolder(project), host.containers)
  const refused = (refusal: Refusal): Examined => ({
    project,
    manager,
    deploy: null,
    refusals: [refusal],
    cautions: [],
    notes: [],
  })
  if (host.deployed.has(project.name))
    return refused({
      where: null,
      message: 'the cluster already has a project of this name, and these containers are not part of it',
      remedy: `see \`constellation projects ${project.name}\``,
    })
  try {
    return await examineFiles(host, project, manager, resolve(output))
  } catch (error) {
    if (error instanceof ComposeError) {
      const { where, message, remedy } = remarkOf(error)
      return refused({ where, message: String(message), remedy: String(remedy) })
    }
    // Without a leader or the right to deploy, every project would be refused for the same reason.
    if (!(error instanceof CodedError) || error.code === 'CLI_DENIED' || isRefusedAs(error, NO_LEADER))
      throw error
    const { problem: message, remedy } = adviceOf(error)
    return refused({ where: null, message, remedy })
  }
}

async function examineFiles(
  host: ImportHost,
  project: Workload,
  manager: Manager | null,
  output: string,
): Promise<Examined> {
  const { io, api, docker, node } = host
  const files = await findFiles(project, manager, output, offered(io.env))
  const { words, loaded } = await deployWords(project, files, io.env)
  const [folder = ''] = words
  const running = project.containers.filter(({ State }) => State.Running)
  const planWith = async (more: readonly string[]) => {
    const line = new DeployCommandLine(['deploy', ...words, ...more], () => deployCommand(io))
    const { request } = await prepareDeploy(io, api, folder, line.options(), diskWith(files.newFiles))
    const { plan } = await sendDeploy(api, pathOf(project.name), { ...request, dryRun: true })
    return { plan, bundle: request.bundle, firstWords: more }
  }
  const free = await planWith([])
  // Without data, a project would leave a failed host for good, and whatever connects to it there would no longer find it.
  const mustStay =
    isReachedHere(running, host.containers) &&
    !free.plan.data.some(({ scope }) => scope === 'local') &&
    fieldOf(loaded.project.root, 'x-constellation', 'deploy') === undefined
  const { plan, bundle, firstWords } = mustStay ? await planWith(['--on', node]) : free

  const jobs = plan.services.filter(({ action }) => action === 'run').map(({ name }) => name)
  const { differences, leftBehind } = await compare(
    docker,
    project,
    { loaded, folder, read: readerOf(files) },
    jobs,
  )
  const { kept, replaced } = await runningImages(docker, project, plan)
  const unsaved = (await Array.fromAsync(running, (each) => unsavedFiles(docker, each))).filter(
    (each) => each !== null,
  )

  const byDeploy = 'or use `constellation deploy` if you want that'
  const refusals = [...leftBehind, ...(plan.losses ?? []).map(({ message }) => message)].map((message) => ({
    where: null,
    message,
    remedy: `data would be left behind: make the files say what runs, ${byDeploy}`,
  }))
  if (plan.refusals.length === 0 && !plan.adopts.includes(node))
    refusals.push({
      where: null,
      message: `a deploy would run it on ${listed(plan.hosts) || 'no host'}, and not take over what runs on ${node}`,
      remedy: `let ${node} run projects and take this one, ${byDeploy}`,
    })
  return {
    project,
    manager,
    deploy: { files, words, firstWords, plan },
    refusals,
    cautions: [
      ...differences,
      ...replaced.map((name) => `${name} now names another image than the one that runs`),
      ...unsaved.filter(({ mayBeData }) => mayBeData).map(({ text }) => text),
      ...effectsOnOthers(running, host.containers),
    ],
    notes: [
      ...(mustStay
        ? [`it stays on ${node}, where other programs connect to it; a deploy with --on any lets it move`]
        : []),
      ...copiedMounts(running, folder, bundle),
      ...unsaved.filter(({ mayBeData }) => !mayBeData).map(({ text }) => text),
      ...Object.keys(kept).map(
        (name) => `${name} has a newer image; the import keeps the one that runs, and a deploy updates it`,
      ),
    ],
  }
}
