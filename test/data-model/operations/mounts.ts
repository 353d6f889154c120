/* A user who edits mounts, and who mounts disks, file servers and single files. */

import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { INNER, type Mount, markersDir, type Spec, sourceText } from '../compose.ts'
import { dirOf, homeOf, isSettled, pathOn, SERVED, writeByHand } from '../meddling.ts'
import type { Project } from '../model.ts'
import { list, markersOf, onHost } from '../observe.ts'
import { type ProjectOperation, storesIn, when } from '../operation.ts'
import { fits, violation } from '../oracle.ts'
import type { Play } from '../play.ts'
import type { Host } from '../rigs/rig.ts'
import { followWayOut, judgeWayOut, startAgain } from '../ways-out.ts'
import { deploy, otherHost, PROJECTS, standbyFlags, stop, takeEditsBack } from './projects.ts'

const FOLDER_KINDS = ['folder', 'adopted', 'path']
const ALONE = '/app.json'
/** The line that each edit makes of a mount; undefined if it does not apply. */
const EDITS: Readonly<Record<string, (mount: Mount) => string | undefined>> = {
  narrower: (mount) => (isFolder(mount) ? `${sourceText(mount)}/db:${markersDir(mount)}` : undefined),
  wider: (mount) =>
    mount.source.kind === 'path'
      ? `${mount.source.path.slice(0, -INNER.length - 1)}:${markersDir(mount)}`
      : undefined,
  source: (mount) => `./new-${mount.store}:${markersDir(mount)}`,
  target: (mount) => `${sourceText(mount)}:/moved/${mount.store}`,
  mode: (mount) => `${sourceText(mount)}:${markersDir(mount)}:ro`,
}

export const MOUNTS = {
  /**
   * `remount a a1 narrower|wider|source|target|mode` deploys an edit of a mount. The service must keep its markers unless that is
   * refused. The user then insists in the printed way, and at last takes the edit back, which must bring the markers back.
   */
  remount: {
    weight: (sketch) =>
      when(isSettled(sketch) && storesIn(sketch, ...FOLDER_KINDS, 'volume', 'named').length > 0, 5),
    draw(sketch, dice) {
      const id = dice.pick(storesIn(sketch, ...FOLDER_KINDS, 'volume', 'named'))
      const kind = sketch.mounts.get(id) ?? ''
      const more = [
        ...(FOLDER_KINDS.includes(kind) ? ['narrower', 'narrower'] : []),
        ...(kind === 'path' ? ['wider'] : []),
      ]
      return [id, dice.pick(['source', 'target', 'mode', ...more])]
    },
    async run(play, project, id, how) {
      const mount = mountOf(project, id)
      const line = mount && mount.source.kind !== 'anonymous' ? EDITS[how](mount) : undefined
      if (line === undefined || (await homeOf(play, project)) === undefined) return false
      const [spec, { possible }] = [project.file, play.model.store(id)]
      const mounts = spec.mounts.map((each) => (each === mount ? { ...mount, line } : each))
      const edited: Spec = { ...spec, mounts, isMeddled: true }
      const result = await deployFile(play, project, edited, '')
      if (result.isRefused) {
        play.report(...judgeWayOut(`the mount ${line}`, result.text))
        if (result.text.includes('--yes')) await deployFile(play, project, edited, '--yes')
        else if (result.text.includes('projects remove')) await deployAnew(play, project, edited)
      } else if (result.isDone) {
        const markers = markersOf(list((await dirOf(play, project, id)) ?? ''))
        if (!fits(possible, markers))
          play.report(
            violation(
              '1',
              'hidden',
              `with ${line}, ${project.name} finds [${markers}] instead of [${possible}], unasked`,
            ),
          )
      } else return
      // The user has asked for what these starts have found, or it has been reported.
      play.watch.takeStarts()
      if (JSON.stringify(project.deployed) === JSON.stringify(spec)) return
      if ((await deployFile(play, project, spec, '--yes')).isRefused) await deployAnew(play, project, spec)
      project.mustRun = true
    },
  },
  /** `disk a a1 standby|move`: a disk is mounted within the data. After that command the service must still see it, or else a copy on its new host. */
  disk: {
    weight: (sketch) =>
      when(isSettled(sketch) && !sketch.hasStandby && storesIn(sketch, 'adopted', 'path').length > 0, 3),
    draw: (sketch, dice) => [dice.pick(storesIn(sketch, 'adopted', 'path')), dice.pick(['standby', 'move'])],
    async run(play, project, id, then) {
      const [home, mount] = [await homeOf(play, project), mountOf(project, id)]
      const path = home && mount && pathOn(home, project, mount)
      if (!path || !existsSync(onHost(home, `${path}/.`)) || (await play.watch.detail(project))?.standby)
        return false
      if (!(await stop(play, project)).isDone) return false
      const disk = `/run/disk-${project.name}-${play.model.nextMarker()}`
      await play.shell(
        home,
        `mkdir -p ${disk} ${path}/photos; mount -t tmpfs disk ${disk}; mount --bind ${disk} ${path}/photos`,
      )
      const photos = [writeByHand(play, onHost(home, disk))]
      await startAgain(play, project)
      const result =
        then === 'move'
          ? await play.change(project, `projects move ${project.name} ${await otherHost(play, project, '1')}`)
          : await deploy(play, project, standbyFlags(project, 'auto'))
      if (!result.isDone) play.report(...judgeWayOut(`a ${then} with a disk within ${path}`, result.text))
      if ((await play.watch.detail(project))?.summary.hosts[0] === home.name)
        photos.push(writeByHand(play, onHost(home, disk)))
      project.mustRun = true
      await play.check([])
      const seen = list(`${await dirOf(play, project, id)}/photos`)
      if (!photos.every((photo) => seen.includes(photo)))
        play.report(
          violation(
            '1',
            'disk',
            `after the ${then}, ${project.name} finds [${seen}] instead of [${photos}] on its disk`,
          ),
        )
      await play.shell(
        home,
        `findmnt -rno TARGET -S disk | grep -E '/${project.name}[/-]|-${project.name}-' | xargs -r umount --lazy`,
      )
      await play.command(project, `projects restart ${project.name}`)
    },
  },
  /** `server a standby|plain`: `db` gets a folder of a file server, which must have its file from now on. After a refusal the user runs the printed deploy. */
  server: {
    weight: (sketch) => when(isSettled(sketch), 1),
    draw(sketch, dice) {
      const how = dice.pick(['standby', 'standby', 'plain'])
      sketch.hasStandby ||= how === 'standby'
      return [how]
    },
    async run(play, project, how) {
      const home = await homeOf(play, project)
      if (home === undefined || project.file.servers !== undefined) return false
      const flags = how === 'standby' ? standbyFlags(project, 'auto') : ''
      const spec = { ...project.file, servers: [await serveFolder(play, project, home)] }
      const result = await deployFile(play, project, spec, flags)
      if (!result.isRefused) return
      play.report(...judgeWayOut('a folder of a file server', result.text))
      play.edit(project, spec)
      await followWayOut(play, project, result.text, / deploy /, { spec })
      takeEditsBack(play, project)
    },
  },
  /** `alone a a1`: `db` mounts a file of that folder alone, and `projects cp` writes to it. If that succeeds, the service must read the new text. */
  alone: {
    needs: 'cp',
    weight: (sketch) => when(isSettled(sketch) && storesIn(sketch, ...FOLDER_KINDS).length > 0, 2),
    draw: (sketch, dice) => [dice.pick(storesIn(sketch, ...FOLDER_KINDS))],
    async run(play, project, id) {
      const [home, mount, dir] = [
        await homeOf(play, project),
        mountOf(project, id),
        await dirOf(play, project, id),
      ]
      if (home === undefined || mount === undefined || !isFolder(mount) || dir === undefined) return false
      const [spec, source] = [project.file, `/tmp/${project.name}.json`]
      writeFileSync(`${dir}${ALONE}`, 'old', { flush: true })
      const bind = `${sourceText(mount)}${ALONE}:${ALONE}`
      if (!(await deployFile(play, project, { ...spec, bind, isMeddled: true }, '')).isDone) return
      const copy = `printf new >${source}; constellation projects cp ${project.name} ${source} db:${ALONE}`
      const { isDone, text } = await play.shell(home, copy)
      const db = (await play.watch.services()).running.find(
        (each) => each.project === project.name && each.service === 'db',
      )
      if (!isDone) play.report(...judgeWayOut('a copy onto a file that is mounted alone', text))
      else if (readFileSync(`${db?.root}${ALONE}`, 'utf8') !== 'new')
        play.report(
          violation(
            '1',
            'alone',
            `\`projects cp\` has succeeded, and ${project.name} still reads the old ${ALONE}`,
          ),
        )
      await deployFile(play, project, spec, '--yes')
    },
  },
} satisfies Record<string, ProjectOperation>

/** Writes this file, and deploys it. */
function deployFile(play: Play, project: Project, spec: Spec, flags: string): ReturnType<typeof deploy> {
  project.file = spec
  play.edit(project, {})
  return deploy(play, project, flags)
}

async function deployAnew(play: Play, project: Project, spec: Spec): Promise<void> {
  await PROJECTS.remove.run(play, project, 'keep')
  await deployFile(play, project, spec, '')
}

/** Gives a host the mount of a file server with one file. Returns a folder on that mount. */
async function serveFolder(play: Play, { name }: Project, host: Host): Promise<string> {
  const [exported, point] = [`/srv/exports/${name}`, `/srv/nas-${name}`]
  mkdirSync(onHost(host, `${exported}/photos`), { recursive: true })
  const file = `${exported}/photos/${writeByHand(play, onHost(host, `${exported}/photos`))}`
  await host.must(`mkdir -p ${point}; sync`)
  await play.cluster.rig.serveFolder(host, exported, point)
  SERVED.getOrInsert(play, new Set()).add({ host, file })
  return `${point}/photos`
}

function isFolder({ source }: Mount): boolean {
  return source.kind === 'folder' || source.kind === 'path'
}

function mountOf({ file }: Project, id: string): Mount | undefined {
  return file.mounts.find(
    ({ store, service, isDisposable }) => store === id && service !== 'job' && !isDisposable,
  )
}
