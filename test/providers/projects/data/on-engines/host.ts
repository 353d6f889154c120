import { randomBytes } from 'node:crypto'
import * as fs from 'node:fs'
import { join } from 'node:path'
import { DockerEngine } from '../../../../../providers/docker/engine/docker-engine.ts'
import type { DataHost, HostTrash } from '../../../../../providers/projects/data/host/data-host.ts'
import { LocalData } from '../../../../../providers/projects/data/local-data.ts'
import { DataMarks } from '../../../../../providers/projects/data/marks/mark-files.ts'
import type { DataLocations } from '../../../../../providers/projects/data/places.ts'
import { DataFolder } from '../../../../../providers/projects/data/storage/data-folder.ts'
import { Storage } from '../../../../../providers/projects/data/storage/storage.ts'
import { surveyHost } from '../../../../../providers/projects/data/survey/host-survey.ts'
import type { HostSurvey } from '../../../../../providers/projects/data/survey/survey.ts'
import type { DataPlace, Project } from '../../../../../providers/projects/model/project.ts'
import type { ProjectShape, Version } from '../../../../../providers/projects/model/version.ts'
import { listing } from '../listing.ts'
import { log, type TestEngine, trashOf } from './helpers.ts'

export const NEVER = new AbortController().signal

/** An engine, and the data of projects as an agent beside it sees them. The test itself looks at the files directly. */
export class TestHost<Engine extends TestEngine = TestEngine> implements DataHost {
  readonly node: string
  readonly log = log
  readonly engine: Engine
  readonly dataDir = (): string => join(this.engine.folder, 'projects')
  readonly storage: Storage
  readonly marks: DataMarks
  readonly data: LocalData
  readonly trash: HostTrash
  moveHelpers: DataHost['moveHelpers']
  names: DataHost['names']

  constructor(node: string, engine: Engine) {
    this.node = node
    this.engine = engine
    this.storage = new Storage(
      new DockerEngine({ address: { kind: 'unix', path: this.engine.socket } }),
      node,
      (path, signal) => folder.prepareFor(path, signal),
    )
    const folder: DataFolder = new DataFolder({ path: this.dataDir, defaultPath: '/nowhere' }, this)
    this.marks = new DataMarks(this.storage, this.dataDir, () => this.names?.() ?? null)
    this.trash = trashOf(node, this.engine)
    this.data = new LocalData(this)
  }

  /** Opens the data for the newest version. */
  open(project: Project): Promise<DataLocations> {
    return this.data.open(project, project.versions.at(-1) as Version, NEVER)
  }

  /** Opens the data, and answers the record of a project that has got healthy on them. */
  async deploy(project: Project): Promise<Project> {
    const homes = [{ node: this.node, places: await this.open(project) }]
    return { ...project, homes, current: project.versions.length }
  }

  survey(name: string, shape: ProjectShape, folder: string | null = null): Promise<HostSurvey> {
    return surveyHost(this, { name, shape, folder }, NEVER)
  }

  pathOf(place: DataPlace | undefined): string {
    if (place === undefined) throw new Error('there is no such place')
    return 'path' in place ? place.path : join(this.engine.folder, 'data/volumes', place.volume, '_data')
  }

  /** A new folder of the host, with a file. */
  folder(name: string): string {
    const path = join(this.engine.folder, 'host', name)
    fs.mkdirSync(path, { recursive: true })
    fs.writeFileSync(join(path, 'file'), name)
    return path
  }

  /** The names of the volumes that begin so. */
  async volumes(start: string): Promise<string[]> {
    const { Volumes } = await this.storage.call(NEVER, (docker) => docker.listVolumes())
    return (Volumes ?? []).flatMap(({ Name }) => (Name.startsWith(start) ? [Name] : [])).sort()
  }

  /** Makes a container as Compose would. Answers its id. */
  async container(
    project: string,
    service: string,
    Binds: readonly string[],
    Image = 'localhost/bb:1',
  ): Promise<string> {
    const { Id } = (await this.engine.ask('POST /containers/create', {
      Image,
      Cmd: ['/bin/sleep', '600'],
      Labels: { 'com.docker.compose.project': project, 'com.docker.compose.service': service },
      HostConfig: { Binds, NetworkMode: 'none', Ulimits: [{ Name: 'nofile', Soft: 1024, Hard: 1024 }] },
    })) as { Id: string }
    return Id
  }

  /** All that a copy must keep, by the keys of the places. */
  contents(places: DataLocations): Record<string, string[]> {
    return Object.fromEntries(
      Object.entries(places).map(([key, place]) => [key, listing(Buffer.from(this.pathOf(place)))]),
    )
  }
}

/** Fills a folder with the kinds of files that the simulated world has too, and one of this size. */
export function fill(folder: string, bytes = 1000): void {
  const deep = join(folder, 'grün '.repeat(30), 'x'.repeat(200))
  fs.mkdirSync(deep, { recursive: true })
  fs.mkdirSync(join(folder, 'empty'), { mode: 0o700 })
  fs.writeFileSync(join(folder, 'big'), randomBytes(bytes))
  fs.writeFileSync(join(deep, 'line\nbreak'), '')
  fs.writeFileSync(join(folder, '.wh.hidden'), 'looks like a whiteout')
  fs.linkSync(join(folder, 'big'), join(folder, 'same'))
  fs.symlinkSync('/etc/passwd', join(folder, 'outward'))
  fs.symlinkSync('y'.repeat(300), join(folder, 'dangling'))
  fs.chownSync(join(folder, 'big'), 3_000_000, 70)
  fs.chmodSync(join(folder, 'big'), 0o640)
  fs.chmodSync(join(folder, '.wh.hidden'), 0o4750)
  fs.chownSync(folder, 999, 999)
  fs.chmodSync(folder, 0o2770)
}
