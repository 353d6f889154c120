/* A user who moves, copies and links the folder of a project, or the folders within it. */

import { existsSync, lstatSync, readlinkSync, rmSync } from 'node:fs'
import { dirname } from 'node:path'
import { folderOf, type Mount } from '../compose.ts'
import { dirOf, foldersOf, homeOf, isSettled, pathOn, writeByHand } from '../meddling.ts'
import { Model, type Project } from '../model.ts'
import { containersOn, markersUnder, mountedIn, onHost } from '../observe.ts'
import { type ProjectOperation, type Sketch, storesIn, when } from '../operation.ts'
import { fits, violation } from '../oracle.ts'
import type { Play, Result } from '../play.ts'
import { commandsIn, followWayOut, judgeWayOut, startAgain } from '../ways-out.ts'
import { buildImage, deploy, PROJECTS, stop } from './projects.ts'

/** A sequence has ports for ten projects, and the last one is that of a trial. */
const PROJECTS_MAX = 9
const hasFolder = (sketch: Sketch): boolean =>
  isSettled(sketch) && storesIn(sketch, 'folder', 'adopted').length > 0

export const FOLDERS = {
  /**
   * `mv a running|stopped|renamed`: moves the project's folder and deploys from there. With `renamed` it has another name there, so
   * the user gets a new project with the same folders, and removes the old one with its volumes. The letter then means the new one.
   */
  mv: {
    weight: (sketch) => when(hasFolder(sketch), 5),
    draw: (_, dice) => [dice.pick(['running', 'stopped', 'renamed'])],
    async run(play, project, how) {
      const home = await homeOf(play, project)
      if (home === undefined || foldersOf(project).length === 0) return false
      if (how === 'renamed') return home.name === project.desk && rename(play, project)
      if (how === 'stopped' && !(await stop(play, project)).isDone) return
      const [from, to] = [folderOf(project), elsewhere(play, project)]
      await moveFolder(play, project, to)
      const result = await deploy(play, project, '')
      if (result.isRefused) {
        play.report(...judgeWayOut(`the deploy from ${to}`, result.text))
        await moveFolder(play, project, from)
        await deploy(play, project, '')
      }
      project.mustRun = true
    },
  },
  /** `cp a same|other`: `cp -a` of the project's folder, and a deploy from the copy under the same or another name. */
  cp: {
    weight: (sketch) => when(hasFolder(sketch), 5),
    draw: (_, dice) => [dice.pick(['same', 'other', 'other'])],
    async run(play, project, how) {
      if ((await homeOf(play, project))?.name !== project.desk || foldersOf(project).length === 0)
        return false
      return how === 'same' ? deployCopy(play, project) : tryCopy(play, project)
    },
  },
  /** `link a a1`: while the project is stopped, the user moves an adopted folder or a path away, and leaves a symbolic link. */
  link: {
    weight: (sketch) => when(isSettled(sketch) && storesIn(sketch, 'adopted', 'path').length > 0, 2.5),
    draw: (sketch, dice) => [dice.pick(storesIn(sketch, 'adopted', 'path'))],
    async run(play, project, id) {
      const [home, mount] = [await homeOf(play, project), mountOf(project, id)]
      const path = home && mount && pathOn(home, project, mount)
      if (!path || !lstatSync(onHost(home, path), { throwIfNoEntry: false })?.isDirectory()) return false
      if ((await home.run(`mountpoint -q ${path}`)).code === 0 || !(await stop(play, project)).isDone)
        return false
      const target = `/srv/${project.name}-linked-${play.model.nextMarker()}-${id}`
      await play.shell(home, `mv ${path} ${target}; ln -s ${target} ${path}; sync`)
      await startAgain(play, project)
    },
  },
  /** `reorganise a a1`: the manual's way to give a service other data. The user removes the project, copies a folder, and mounts the copy. */
  reorganise: {
    weight: (sketch) => when(hasFolder(sketch), 2),
    draw: (sketch, dice) => [dice.pick(storesIn(sketch, 'folder', 'adopted'))],
    async run(play, project, id) {
      const [home, mount] = [
        await homeOf(play, project),
        foldersOf(project).find(({ store }) => store === id),
      ]
      if (home?.name !== project.desk || mount?.source.kind !== 'folder') return false
      const [from, dir] = [pathOn(home, project, mount) ?? '', `${mount.source.dir ?? id}x`]
      await PROJECTS.remove.run(play, project, 'keep')
      if (project.deployed !== null) return
      if (fits(play.model.store(id).possible, await markersUnder(home, { path: from }))) {
        await play.shell(home, `cp -a ${from}/. ${folderOf(project)}/${dir}; sync`)
        const copy: Mount = { ...mount, source: { kind: 'folder', dir } }
        play.edit(project, { mounts: project.file.mounts.map((each) => (each === mount ? copy : each)) })
        // These have the old folder, whose data are rightly older from now on.
        project.backups.length = 0
      }
      const result = await deploy(play, project, '')
      if (
        !result.isRefused ||
        (await followWayOut(play, project, result.text, / deploy /, { spec: project.file }))
      )
        return
      play.report(
        violation(
          'way-out',
          'dead-end',
          `${project.name} cannot be deployed with ./${dir}: ${result.text.trim()}`,
        ),
      )
    },
  },
} satisfies Record<string, ProjectOperation>

async function rename(play: Play, old: Project): Promise<unknown> {
  const { model } = play
  if (model.projects.size >= PROJECTS_MAX || !(await stop(play, old)).isDone) return false
  const [letter, from] = [old.name.slice(-1), folderOf(old)]
  const name = `${old.name.slice(0, -1)}r${letter}`
  const identity = {
    name,
    desk: old.desk,
    port: play.nextPort(),
    folder: `${dirname(from)}/${name}`,
    hasOnlyLocalNetworks: old.hasOnlyLocalNetworks,
  }
  const desk = play.cluster.host(old.desk)
  await play.shell(desk, `mv ${from} ${identity.folder}; sync`)
  model.projects.set(old.name, old)
  const project = model.addProject(letter, identity)
  const mounts = foldersOf(old)
  play.edit(project, { ...old.file, mounts, libraries: undefined, servers: undefined })
  for (const { store } of mounts) model.store(store).users = [name]
  let result = await deploy(play, project, '')
  // The user wants only the folders, and gives the volumes up.
  const adopting = `--adopt ${old.desk}`
  if (result.isRefused && result.text.includes(adopting)) result = await deploy(play, project, adopting)
  if (project.deployed === null) {
    play.report(...judgeWayOut(`the deploy of ${name}`, result.text))
    await play.shell(desk, `mv ${identity.folder} ${from}; sync`)
    for (const { store } of mounts) model.store(store).users = [old.name]
    model.projects.delete(old.name)
    model.projects.set(letter, old)
    play.edit(old, {})
    return startAgain(play, old)
  }
  project.mustRun = true
  await play.check([project])
  return PROJECTS.remove.run(play, old, 'volumes')
}

/** The copy is one marker behind when it is deployed. Whatever the product does, the services must keep the live data. */
async function deployCopy(play: Play, project: Project): Promise<void> {
  const [desk, copy] = [play.cluster.host(project.desk), elsewhere(play, project)]
  await play.shell(desk, `mkdir -p ${dirname(copy)}; cp -a ${folderOf(project)} ${copy}; sync`)
  await play.check([project])
  const result = await play.change(project, `deploy ${copy}`, { spec: project.file })
  if (result.isRefused) play.report(...judgeWayOut(`the deploy from ${copy}`, result.text))
  await play.check([project])
  if (!result.isRefused) await deploy(play, project, '')
  await play.shell(desk, `rm -r --one-file-system ${copy}`)
}

/** A trial is no project of the model. Nothing that it writes may reach the original, and nothing of that may go with its removal. */
async function tryCopy(play: Play, project: Project): Promise<void> {
  const { desk: deskName, file, port } = project
  const [desk, name] = [play.cluster.host(deskName), `${play.prefix}t${play.model.nextMarker()}`]
  const trial = new Model().addProject('t', { name, desk: deskName, port: port - (port % 10) + PROJECTS_MAX })
  await play.shell(desk, `cp -a ${folderOf(project)} ${folderOf(trial)}; sync`)
  play.edit(trial, {
    ...file,
    mounts: foldersOf(project),
    libraries: undefined,
    servers: undefined,
    isRouted: false,
    logins: undefined,
  })
  await buildImage(play, trial, deskName)
  const deployTrial = (): Promise<Result> => play.command(trial, `deploy ${folderOf(trial)} --on ${deskName}`)
  let result = await deployTrial()
  if (!result.isDone) {
    play.report(...judgeWayOut(`the deploy of the copy ${name}`, result.text))
    // The other ways out share the data on purpose, or deploy the original.
    const copying = commandsIn(result.text).filter((command) => /\bcp /.test(command))
    for (const command of copying) await play.shell(desk, command)
    if (copying.length > 0) result = await deployTrial()
    if (copying.length > 0 && !result.isDone)
      play.report(
        violation(
          'way-out',
          'dead-end',
          `after \`${copying.join('; ')}\`, ${name} is refused: ${result.text.trim()}`,
        ),
      )
  }
  for (const { store, dir } of (await containersOn(desk, [name])).flatMap(mountedIn)) {
    const marker = writeByHand(play, dir)
    // The copy runs another image. Through a link of the user's own it then shares the data, as a second program may.
    const { source } = foldersOf(project).find((each) => each.store === store) ?? {}
    const path = onHost(desk, `${folderOf(project)}/${(source?.kind === 'folder' && source.dir) || store}`)
    const isUsersLink =
      lstatSync(path, { throwIfNoEntry: false })?.isSymbolicLink() && readlinkSync(path).includes('-linked-')
    if (isUsersLink && result.text.includes('and both share them')) rmSync(`${dir}/${marker}`)
    else if (existsSync(`${await dirOf(play, project, store)}/${marker}`))
      play.report(violation('2', 'copy-writes', `the copy ${name} writes into ${store} of ${project.name}`))
  }
  await play.command(trial, `projects remove ${name} --volumes --yes`)
  await play.shell(desk, `rm -r --one-file-system ${folderOf(trial)}`)
}

/** A new folder with the same last part, which gives the project its name. */
function elsewhere({ model }: Play, { name }: Project): string {
  return `/home/admin/${name}-${model.nextMarker()}/${name}`
}

async function moveFolder(play: Play, project: Project, to: string): Promise<void> {
  const desk = play.cluster.host(project.desk)
  const { isDone, text } = await play.shell(
    desk,
    `mkdir -p ${dirname(to)}; mv -T ${folderOf(project)} ${to}; sync`,
  )
  if (!isDone) throw new Error(text)
  project.folder = to
}

function mountOf({ file }: Project, id: string): Mount | undefined {
  return file.mounts.find(({ store, service }) => store === id && service !== 'job')
}
