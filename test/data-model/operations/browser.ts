/* Edits in the web UI. They use the API as the page does, and so know nothing of the user's folder. */

import { writeFileSync } from 'node:fs'
import { isDeepStrictEqual } from 'node:util'
import type {
  ProjectFiles,
  SaveAnswer,
  SaveRequest,
  Switches,
} from '../../../agent/features/projects/contract/editing.ts'
import { SERVICE_SOCKET } from '../../../agent/process/service-socket.ts'
import { composeFile, folderOf, type Spec } from '../compose.ts'
import { foldersOf } from '../meddling.ts'
import type { Project } from '../model.ts'
import { onHost } from '../observe.ts'
import { type ProjectOperation, when } from '../operation.ts'
import { violation } from '../oracle.ts'
import type { Play, Result } from '../play.ts'
import { buildImage, failingIf, takeEditsBack } from './projects.ts'

const BODY_FILE = '/root/request.json'
const REFUSAL = /projects checkout .*--overwrite compose\.yaml/s

export const BROWSER = {
  /**
   * `browse a plain|failing|standby|no-standby [checkout]`: saves a new revision with the pending edits, and perhaps turns a switch.
   * The former Compose file must then be refused. With `checkout`, the user deploys a checkout.
   */
  browse: {
    weight: ({ isDeployed, isStopped, isEdited }) => when(isDeployed && !isStopped, isEdited ? 8 : 3),
    draw(sketch, dice) {
      const how = dice.pick(['plain', 'plain', 'failing', sketch.hasStandby ? 'no-standby' : 'standby'])
      if (how.endsWith('standby')) sketch.hasStandby = how === 'standby'
      sketch.isEdited = false
      sketch.versions++
      return dice.chance(0.4) ? [how, 'checkout'] : [how]
    },
    async run(play, project, how, then) {
      const before = project.deployed
      if (!before || !project.mustRun || play.cluster.hasFullDisk || needsFolder(play, project, before))
        return false
      const { base, files }: Partial<ProjectFiles> = JSON.parse(
        (await call(play, project, 'GET', {})).out || '{}',
      )
      // Releases before 0.9.0 lack the route.
      if (base === undefined) return false
      await buildImage(play, project, project.desk)
      play.edit(project, { revision: Math.max(project.file.revision, before.revision) + 1 })
      const spec = project.file
      const switches: Partial<Switches> = how.endsWith('standby') ? { standby: how === 'standby' } : {}
      const changes = [{ path: 'compose.yaml', text: composeFile(project, spec) }]
      // The switch then writes into the override file, and the Compose file stays as the model knows it.
      if (how.endsWith('standby') && !files?.some(({ path }) => path === 'compose.override.yaml'))
        changes.push({ path: 'compose.override.yaml', text: 'x-constellation:\n' })
      project.overwritesEdits = true
      const request = () => save(play, project, { base, changes, switches })
      const { isDone } = await failingIf(play, project, how, () =>
        play.change(project, 'deploy in the browser', { spec, request }),
      )
      if (!isDone) return takeEditsBack(play, project)
      await expectRefusal(play, project, before)
      if (then === 'checkout') await deployCheckout(play, project, spec)
    },
  },
} satisfies Record<string, ProjectOperation>

/** Tells whether the pending edits need a deploy from the folder: for the files there, or for a flag. */
function needsFolder(play: Play, { file }: Project, deployed: Spec): boolean {
  const rest = ({ mounts: _, revision: __, ...others }: Spec) => others
  const adopts = file.mounts.some(
    ({ store, source }) =>
      source.kind === 'folder' &&
      play.model.store(store).host !== null &&
      !deployed.mounts.some((each) => each.store === store),
  )
  return adopts || !isDeepStrictEqual(rest(file), rest(deployed))
}

function call(play: Play, project: Project, method: string, body: object): Promise<Result> {
  const host = play.cluster.living.at(-1) ?? play.cluster.host(project.desk)
  writeFileSync(onHost(host, `${BODY_FILE}.${project.name}`), method === 'GET' ? '' : JSON.stringify(body))
  const url = `http://localhost/api/v1/projects/${project.name}/compose`
  return play.shell(
    host,
    `curl -s --unix-socket ${SERVICE_SOCKET} -X ${method} --data-binary @${BODY_FILE}.${project.name} ${url}`,
  )
}

/** Confirms the plan of an edit with its losses, and waits for the end. The result reads like that of `deploy`. */
async function save(play: Play, project: Project, request: SaveRequest): Promise<Result> {
  const planned = await call(play, project, 'PUT', { ...request, dryRun: true })
  const { confirmation, version } = (JSON.parse(planned.out || '{}') as Partial<SaveAnswer>).plan ?? {}
  if (!confirmation) return { ...planned, isDone: false }
  const sent = await call(play, project, 'PUT', { ...request, confirmation, acceptLosses: true })
  if (!JSON.parse(sent.out || '{}').project) return { ...sent, isDone: false }
  const isDone = (await play.watch.atRest(project))?.summary.version === version
  return { ...sent, isDone, text: isDone ? '' : 'Failed: the former version runs' }
}

async function expectRefusal(play: Play, project: Project, former: Spec): Promise<void> {
  const edited = project.file
  play.edit(project, former)
  const { isDone, text } = await play.shell(
    play.cluster.host(project.desk),
    `constellation deploy ${folderOf(project)} --dry-run`,
  )
  if (isDone || !REFUSAL.test(text))
    play.report(
      violation('browser', 'unrefused', `a folder without the edit of ${project.name} gives: ${text.trim()}`),
    )
  play.edit(project, edited)
}

/** Follows the advice of the refusal. The checkout must be accepted as it is, and keep the data. */
async function deployCheckout(play: Play, project: Project, spec: Spec): Promise<void> {
  const folder = `/home/admin/edited-${project.name}-${play.model.nextMarker()}`
  const desk = play.cluster.host(project.desk)
  const request = () =>
    play.shell(
      desk,
      `constellation projects checkout ${project.name} ${folder}; constellation deploy ${folder} --verbose`,
    )
  const { isRefused, text } = await play.change(project, 'deploy a checkout', { spec, request })
  // The folders beside the former Compose file no longer follow the data.
  for (const { store } of foldersOf(project)) project.meddledNames.add(`${desk.name} ${store}`)
  if (isRefused)
    play.report(
      violation('browser', 'checkout', `the checkout of ${project.name} is refused: ${text.trim()}`),
    )
}
