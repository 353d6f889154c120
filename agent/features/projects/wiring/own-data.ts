import type { DockerEngine } from '../../../../providers/docker/engine/docker-engine.ts'
import type { DataHost } from '../../../../providers/projects/data/data-host.ts'
import { type SurveyQuestion, surveyHost } from '../../../../providers/projects/data/host-survey.ts'
import { LocalData } from '../../../../providers/projects/data/local-data.ts'
import { DataMarks } from '../../../../providers/projects/data/marks.ts'
import { Mover } from '../../../../providers/projects/data/move/mover.ts'
import { MoveSource } from '../../../../providers/projects/data/move/source.ts'
import { PURPOSE } from '../../../../providers/projects/data/move/wire.ts'
import { Storage } from '../../../../providers/projects/data/storage.ts'
import type { RunnerData } from '../../../../providers/projects/runner/collaborators.ts'
import type { ProjectStore } from '../../../../providers/projects/store.ts'
import type { Host } from '../../../contract/host.ts'
import type { ProjectsOptions } from '../settings.ts'

/** Has this host answer the surveys of the report `report`, and take part in moves. */
export function setUpOwnData(
  host: Host<ProjectsOptions>,
  store: ProjectStore,
  engine: DockerEngine,
  report: string,
): RunnerData {
  const { node, log } = host
  const dataDir = () => host.options().dataDir
  const storage = new Storage(engine, node)
  const own: DataHost = { node, log, dataDir, storage, marks: new DataMarks(storage, dataDir) }
  host.reports.offer(report, (question, _from, signal) =>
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
  return new LocalData(own)
}
