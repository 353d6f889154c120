/* Edits of a writable folder that is not the live one. */

import { writeFileSync } from 'node:fs'
import { readOrEmpty } from '../../../runtime/read.ts'
import { folderOf } from '../compose.ts'
import { homeOf } from '../meddling.ts'
import type { Project } from '../model.ts'
import { type ProjectOperation, when } from '../operation.ts'
import { violation } from '../oracle.ts'
import type { Play, Result } from '../play.ts'
import { deploy, hook } from './projects.ts'

const FILE = '/etc/app/app.ini'

export const CONFIGURATION = {
  /**
   * `configure a plain|broken|keep-live|overwrite|same|theirs|live`. `same` checks that the service has the file of its version, and `theirs`
   * that it has the application's. `live` edits the live folder beside the Compose file. These three hold only in some states,
   * so they are never drawn.
   */
  configure: {
    weight: ({ isDeployed, isStopped }) => when(isDeployed && !isStopped, 2),
    draw(sketch, dice) {
      sketch.versions++
      return [dice.pick(['plain', 'broken', 'keep-live', 'overwrite'])]
    },
    async run(play, project, how) {
      if (how === 'same') return expectLive(play, project, project.deployed?.setting)
      if (how === 'theirs') return expectLive(play, project, how)
      if (how === 'live') return editLive(play, project)
      const { cluster } = play
      const [desk, folder] = [cluster.host(project.desk), `${folderOf(project)}/conf`]
      // Releases before 0.8.0 have neither `--verbose` nor these edits.
      if (!project.deployed || !project.mustRun || cluster.hasFullDisk || !cluster.hasVerboseDeploy)
        return false
      // A service group without data would adopt the folder, which would then be the live one.
      const local = project.deployed.mounts.filter(({ isDisposable }) => !isDisposable)
      if (!project.deployed.setting && !local.some(({ service }) => service === 'db'))
        if (local.length === 0 || (await play.watch.detail(project))?.groups) return false
      // A checkout replaces the product's link. A real folder may be the live one, as after plain Compose.
      if (!(await play.shell(desk, `rm -f ${folder}; mkdir ${folder}`)).isDone) return false
      await edit(play, project, how)
      return play.shell(desk, `rm -r ${folder}`)
    },
  },
} satisfies Record<string, ProjectOperation>

async function edit(play: Play, project: Project, how: string): Promise<void> {
  const deployWith = async (setting: string, flags = ''): Promise<Result> => {
    await play.shell(play.cluster.host(project.desk), `printf ${setting} >${folderOf(project)}/conf/app.ini`)
    play.edit(project, { setting })
    return deploy(play, project, flags)
  }
  const [base, mine] = [project.deployed?.setting ?? 'first', `${how}-${play.outcomes.length}`]
  const isPlain = (await homeOf(play, project)) !== undefined
  const first = await deployWith(base, '--overwrite ./conf')
  if (isPlain && first.text.includes('--adopt'))
    play.report(violation('edits', 'refused', `a checkout is taken for other data: ${first.text.trim()}`))
  if (!first.isDone) return
  await expectLive(play, project, base)
  using _ = hook(play, project, play.cluster.names, `grep -qs broken ${FILE} && exit 1 || :`)
  const hasConflict = how === 'keep-live' || how === 'overwrite'
  if (hasConflict) {
    writeFileSync(await liveFile(play, project), 'theirs')
    const { isDone, text } = await deployWith(mine)
    if (isDone || !text.includes(`--${how} ./conf/app.ini`))
      play.report(violation('edits', 'unrefused', 'a conflict was not refused with its ways out'))
    await expectLive(play, project, 'theirs')
  }
  await deployWith(mine, hasConflict ? `--${how} ./conf/app.ini` : '')
  await play.check([])
  await expectLive(play, project, { broken: base, 'keep-live': 'theirs' }[how] ?? mine)
}

async function editLive(play: Play, project: Project): Promise<void> {
  await play.shell(play.cluster.host(project.desk), `printf live >${folderOf(project)}/conf/app.ini`)
  if (!(await deploy(play, project, '')).text.includes('is the live folder'))
    play.report(violation('edits', 'unrecognised', 'the live folder was taken for a checkout'))
  await expectLive(play, project, 'live')
}

async function expectLive(play: Play, project: Project, wanted: string | undefined): Promise<void> {
  const found = readOrEmpty(await liveFile(play, project))
  if (found !== wanted)
    play.report(violation('edits', 'other-file', `${project.name} reads "${found}" instead of "${wanted}"`))
}

/** @throws Error if the service does not run */
async function liveFile(play: Play, { name }: Project): Promise<string> {
  const { running } = await play.watch.services()
  const db = running.find(({ project, service }) => project === name && service === 'db')
  if (db === undefined) throw new Error(`the service db of ${name} does not run`)
  return db.root + FILE
}
