/* Data under the names of the Compose file that the product has not put there. */

import { lstatSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { folderOf, type Mount, type Name, nameOf } from '../compose.ts'
import { homeOf, isSettled, pathOn, writeByHand, writeUnderName } from '../meddling.ts'
import type { Project } from '../model.ts'
import { list, onHost, pathsOf } from '../observe.ts'
import { type ProjectOperation, storesIn, when } from '../operation.ts'
import type { Play } from '../play.ts'
import type { Host } from '../rigs/rig.ts'
import { followWayOut, judgeWayOut } from '../ways-out.ts'
import { BY_HAND } from './by-hand.ts'
import { buildImage, deploy, otherHost } from './projects.ts'

const NAMED = ['volume', 'named', 'folder', 'adopted', 'path']
const TAR = "tar --acls --xattrs --xattrs-include='*'"

export const NAMES = {
  /** `refill a a1`: on a host that the project has left, the user deletes the blocker and writes under the name. */
  refill: {
    weight: (sketch) => when(sketch.hasMoved === true && storesIn(sketch, ...NAMED).length > 0, 4),
    draw: (sketch, dice) => [dice.pick(storesIn(sketch, ...NAMED))],
    async run(play, project, id) {
      const mount = project.deployed?.mounts.find(({ store, isDisposable }) => store === id && !isDisposable)
      if (mount === undefined || play.cluster.hasFullDisk) return false
      // A host that has just ceased to be the standby is about to free the name.
      await sleep(2000)
      for (const host of play.cluster.living) {
        if (host.name === play.model.store(id).host || !(await isBlocked(host, project, mount))) continue
        return writeUnderName(
          play,
          project,
          host,
          mount,
          await unblock(play, host, nameOf(project, mount) as Name),
        )
      }
      return false
    },
  },
  /** `second-copy a`: for a while the project also runs on the next host, and writes other files there. */
  'second-copy': {
    weight: (sketch) => when(isSettled(sketch) && !sketch.hasStandby, 1.5),
    async run(play, project) {
      const [home, other] = [await homeOf(play, project), await otherHost(play, project, '1')]
      if (home === undefined || other === undefined || (await play.watch.detail(project))?.standby)
        return false
      if ((await deploy(play, project, `--on ${home.name},${other}`)).isRefused) return
      for (const { project: name, host, store, dir } of (await play.watch.services()).mounted) {
        const mount = project.file.mounts.find((each) => each.store === store && !each.isDisposable)
        if (name !== project.name || host !== other || mount === undefined) continue
        play.watch.enter(writeByHand(play, dir), mount, false)
        project.meddledNames.add(`${other} ${store}`)
      }
      await deploy(play, project, `--on ${home.name} --yes`)
      // The second copy has rightly begun with nothing.
      play.watch.takeStarts()
    },
  },
  /** `carry-back a`: the user releases a project that has moved, copies its data back to its folder's host, works there with Compose, and deploys. */
  'carry-back': {
    needs: 'release',
    weight: (sketch) => when(isSettled(sketch) && sketch.hasMoved === true, 3),
    async run(play, project) {
      const [home, desk] = [await homeOf(play, project), play.cluster.host(project.desk)]
      const { mounts, servers, libraries } = project.file
      const isPlain = ({ source, service }: Mount): boolean =>
        source.kind !== 'anonymous' && service !== 'job'
      if (home === undefined || home === desk || !mounts.every(isPlain) || servers || libraries) return false
      for (const mount of mounts) if (!(await isBlocked(desk, project, mount))) return false
      await BY_HAND.release.run(play, project)
      if (project.plain === null) return
      for (const { project: name, store, dir } of (await play.watch.services()).mounted) {
        const mount = mounts.find((each) => each.store === store)
        if (name !== project.name || mount === undefined) continue
        const inHost = dir.replace(onHost(home, ''), '')
        const packed = await home.must(`${TAR} -C ${inHost} -c . | base64`)
        await desk.must(
          `base64 -d | ${TAR} -C ${await unblock(play, desk, nameOf(project, mount) as Name)} -x; sync`,
          packed,
        )
        play.model.store(store).host = desk.name
        project.unusedNames.add(`${home.name} ${store}`)
      }
      await BY_HAND.down.run(play, project)
      await buildImage(play, project, desk.name)
      await play.shell(desk, `cd ${folderOf(project)}; docker compose up -d`)
      project.plain = { host: desk.name, folder: folderOf(project), spec: project.file }
      await play.check([project])
      await BY_HAND.down.run(play, project)
      const result = await play.change(project, `deploy ${folderOf(project)}`, { spec: project.file })
      if (result.isRefused) {
        play.report(...judgeWayOut('the deploy of data that were carried back', result.text))
        await followWayOut(play, project, result.text, new RegExp(` deploy .*--on ${desk.name}`), {
          spec: project.file,
        })
      }
    },
  },
} satisfies Record<string, ProjectOperation>

/** Tells whether the name of a mount leads nowhere on a host, as it does where the project has left. */
async function isBlocked(host: Host, project: Project, mount: Mount): Promise<boolean> {
  const [name, path] = [nameOf(project, mount), pathOn(host, project, mount)]
  if (name === null || ('path' in name && path === undefined)) return false
  const isLink =
    path === undefined || lstatSync(onHost(host, path), { throwIfNoEntry: false })?.isSymbolicLink() === true
  const paths = await pathsOf(host, name)
  return (
    isLink &&
    paths.some((each) => each.startsWith('/nonexistent/')) &&
    paths.every((each) => list(onHost(host, each)).length === 0)
  )
}

/** Replaces a blocker by an empty volume or folder, and returns its path. */
async function unblock(play: Play, host: Host, name: Name): Promise<string> {
  const [removal, creation] =
    'path' in name
      ? [`rm ${name.path}`, `mkdir ${name.path}`]
      : [`docker volume rm ${name.volume}`, `docker volume create ${name.volume}`]
  // A release frees the names under which the host has never had data (data.md, "The names follow the data").
  const hasBlocker = (await pathsOf(host, name)).some((each) => each.startsWith('/nonexistent/'))
  const { isDone, text } = await play.shell(host, hasBlocker ? `${removal}; ${creation}` : creation)
  if (!isDone) throw new Error(text)
  return (await pathsOf(host, name))[0]
}
