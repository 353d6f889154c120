import { execFileSync } from 'node:child_process'
import { mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { livePlacesOf } from '../../../providers/projects/backups/save/sources.ts'
import { partsOf } from '../../../providers/projects/data/move/parts.ts'
import type { Project } from '../../../providers/projects/model/project.ts'
import { NEVER } from '../../providers/projects/data/on-engines/host.ts'
import { projectOf, shapeOf, versionOf } from '../../providers/projects/data/records.ts'
import { safety } from '../../safety.ts'
import type { RealHost } from './hosts.ts'

const RECREATED = {
  code: 'PRJ_NO_DATA',
  message: /was deleted and created again.*restore.*--existing.*--empty/,
}
const MOVE = { id: 'm1', from: 'n2', to: 'n1', step: 'preparing', sinceMs: 0 } as const

/** How a host tells the volume with the data from another one of the same name. */
export function witnessScenarios(t: Test, host: RealHost): void {
  /** Creates a volume as plain Compose does, and lets an application write to it. */
  const create = async (project: string, key = 'db'): Promise<void> => {
    const labels = `--label com.docker.compose.project=${project} --label com.docker.compose.volume=${key}`
    await host.docker(`volume create ${labels} ${project}_${key}`)
    writeFileSync(join(host.pathOf({ volume: `${project}_${key}` }), 'file'), 'initialised')
  }
  const recreate = async (project: string, key = 'db'): Promise<void> => {
    await host.docker(`volume rm ${project}_${key}`)
    await create(project, key)
  }
  const deploy = async (name: string) => host.deploy(projectOf(name, await shapeOf({ web: ['db:/db'] })))
  const accepted = (project: Project, acceptedAt: string): Project => ({
    ...project,
    homes: [{ ...project.homes[0], acceptedAt }],
  })

  for (const name of ['ours', 'adopted'])
    t.test(`a volume that was created again is not taken for the data: ${name}`, async (t) => {
      if (name === 'adopted') await create(name)
      const project = await deploy(name)
      await recreate(name)
      await t.rejects(host.open(project), RECREATED, safety('no start'))
      await t.rejects(host.open(project), RECREATED, safety('nor at the second attempt'))
      await t.rejects(partsOf(host, project, MOVE, NEVER), RECREATED, 'no move')
      await t.rejects(livePlacesOf(host, project, ['volume:db'], NEVER), RECREATED, 'no backup')

      const existing = accepted(project, new Date().toISOString())
      t.same(await host.open(existing), project.homes[0].places, '--existing takes it')
      t.same(await host.open(existing), project.homes[0].places)
      await recreate(name)
      await t.rejects(host.open(existing), RECREATED, safety('but only that one'))
      await t.resolves(
        host.open({ ...project, current: null }),
        'a deploy after a removal takes what it finds',
      )
    })

  t.test('the volume of an earlier version is checked when a rollback needs it', async (t) => {
    const [both, one] = [await shapeOf({ web: ['db:/db', 'old:/old'] }), await shapeOf({ web: ['db:/db'] })]
    const first = await host.deploy(projectOf('earlier', both))
    const second = { ...first, versions: [versionOf(both), versionOf(one, 2)], current: 2 }
    await recreate('earlier', 'old')
    await t.resolves(host.open(second))
    const third = { ...second, versions: [...second.versions, versionOf(both, 3)] }
    await t.rejects(host.open(third), RECREATED, safety('no start'))
  })

  t.test(
    'an upgrade, a copy of the folder of Docker and an exchange of the data cause no alarm',
    async (t) => {
      await create('upgraded')
      const homes = [{ node: host.node, places: { 'volume:db': { volume: 'upgraded_db' } } }]
      const upgraded = projectOf('upgraded', await shapeOf({ web: ['db:/db'] }), { current: 1, homes })
      await t.resolves(host.open(upgraded), 'no earlier release has remembered the volume')
      const projects = [upgraded, await deploy('copied')]
      await host.engine.end()
      const volumes = join(host.engine.folder, 'data/volumes')
      execFileSync('rsync', ['-a', `${volumes}/`, `${volumes}.new`])
      rmSync(volumes, { recursive: true })
      renameSync(`${volumes}.new`, volumes)
      await host.engine.start()
      for (const project of projects) {
        await t.resolves(host.open(project), project.name)
        const data = host.pathOf(project.homes[0].places['volume:db'])
        renameSync(data, `${data}.old`)
        mkdirSync(data)
        await t.resolves(host.open(project), project.name)
        await recreate(project.name)
        await t.rejects(host.open(project), RECREATED, 'it is still known')
      }
    },
  )
}
