import { execFileSync } from 'node:child_process'
import { mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { projectOf, shapeOf } from '../../providers/projects/data/records.ts'
import type { RealHost } from './hosts.ts'

const RECREATED = {
  code: 'PRJ_NO_DATA',
  message: /was deleted and created again.*restore.*--existing.*--empty/,
}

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
