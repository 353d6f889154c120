import type { DataHost } from '../../../providers/projects/data/data-host.ts'
import { type SurveyQuestion, surveyHost } from '../../../providers/projects/data/host-survey.ts'
import { LocalData } from '../../../providers/projects/data/local-data.ts'
import { Marks } from '../../../providers/projects/data/marks.ts'
import { Mover } from '../../../providers/projects/data/move/mover.ts'
import { MoveSource } from '../../../providers/projects/data/move/source.ts'
import { PURPOSE } from '../../../providers/projects/data/move/wire.ts'
import { Storage } from '../../../providers/projects/data/storage.ts'
import { type HostSurvey, type Survey, surveyOf } from '../../../providers/projects/data/survey.ts'
import { RUNS_PROJECTS } from '../../../providers/projects/project.ts'
import type { Data } from '../../../providers/projects/runner/collaborators.ts'
import type { ProjectStore } from '../../../providers/projects/store.ts'
import type { Shape } from '../../../providers/projects/version.ts'
import { fieldsOf, isObject } from '../../../runtime/json.ts'
import { optionsOf } from '../../config/feature-settings.ts'
import type { Host } from '../../contract/host.ts'
import { DOCKER_SETTINGS } from '../docker/settings.ts'
import type { ProjectsOptions } from './settings.ts'

/** The data of projects, on this host and on all. */
export interface ProjectsData {
  /** Null on a host that runs no projects. */
  readonly local: Data | null
  /**
   * Asks all hosts that run projects what they have of one. It changes nothing, and never rejects.
   * `folder` is where the Compose file lies for a caller on this host.
   */
  survey(name: string, shape: Shape, options?: { signal?: AbortSignal; folder?: string }): Promise<Survey>
}

const REPORT = 'project-data'
const SURVEY_MS = 20_000

/** Has a host that runs projects answer surveys and take part in moves. */
export function setUpData(host: Host<ProjectsOptions>, store: ProjectStore): ProjectsData {
  const engine = optionsOf(host.config(), DOCKER_SETTINGS)?.projects
    ? host.views.containers?.engine
    : undefined
  const survey: ProjectsData['survey'] = async (name, shape, { signal, folder = null } = {}) => {
    // A host that has left may only have stopped its agent, and keeps its data.
    const hosts = host.membership.members().filter(({ meta }) => meta[RUNS_PROJECTS] !== undefined)
    const { answers } = await host.reports.askAll(
      hosts.filter(({ status }) => status !== 'failed' && status !== 'left'),
      {
        name: REPORT,
        question: ({ id }): SurveyQuestion => ({ name, shape, folder: id === host.mesh.id ? folder : null }),
        read: readSurvey,
        timeoutMs: SURVEY_MS,
        ...(signal && { signal }),
      },
    )
    const byName = new Map([...answers].map(([member, answer]) => [member.name, answer]))
    return surveyOf(
      byName,
      hosts.filter((member) => !answers.has(member)).map((member) => member.name),
    )
  }
  if (engine === undefined) return { local: null, survey }

  const { node, log } = host
  const dataDir = () => host.options().dataDir
  const storage = new Storage(engine, node)
  const own: DataHost = { node, log, dataDir, storage, marks: new Marks(storage, dataDir) }
  host.reports.offer(REPORT, (question, _from, signal) =>
    surveyHost(own, question as SurveyQuestion, signal).catch((err) => {
      log.warn({ err }, 'this host cannot tell which data it has of a project')
      throw err
    }),
  )
  const peerOf = (name: string) =>
    host.membership
      .members()
      .find((member) => member.name === name && ['alive', 'suspect'].includes(member.status))?.id ?? null
  const source = new MoveSource(own, { store, nameOf: (peer) => host.membership.get(peer)?.name ?? null })
  host.mesh.sockets.accept(PURPOSE, (from, socket) => void source.serve(from, socket))
  const connect = async (name: string, signal: AbortSignal) => {
    const peer = peerOf(name)
    if (peer === null) throw new Error(`${name} is away`)
    return (await host.mesh.sockets.open(peer, PURPOSE, signal)).socket
  }
  host.run('moves of data', new Mover(own, { store, connect }))
  return { local: new LocalData(own), survey }
}

function readSurvey(answer: unknown): HostSurvey {
  const { places, outdated, unused, lacking } = fieldsOf(answer)
  if (![places, outdated].every(isObject) || ![unused, lacking].every(Array.isArray))
    throw new Error('that is no survey')
  return answer as HostSurvey
}
