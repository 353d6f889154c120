/* What a user does with Docker and plain Compose beside the product, and the way out of it. */

import { folderOf, imageOf } from '../compose.ts'
import { GUARDS } from '../guards.ts'
import type { Entry } from '../ledger.ts'
import { mountsOf } from '../model.ts'
import { type ProjectOperation, storesIn, when } from '../operation.ts'
import { fits, judgeByHand, runs, violation } from '../oracle.ts'
import type { Play } from '../play.ts'
import { untilStartedOrRefused } from '../ways-out.ts'
import { newestBackup, restore } from './backups.ts'
import { blockerOf, buildImage, freePort, holderOf, otherHost, stop } from './projects.ts'

export const BY_HAND = {
  /** `docker compose up -d` in the project's folder. Containers that do not have the live data are taken down again. */
  up: {
    weight: ({ isDeployed, isEdited }) => (isDeployed ? when(!isEdited, 2) : 14),
    async run(play, project) {
      const { model, watch } = play
      const { deployed, file, desk } = project
      if (project.plain !== null || (deployed !== null && JSON.stringify(deployed) !== JSON.stringify(file)))
        return false
      // Compose takes the names, so what is in the trash would come back beside them.
      project.trashed = undefined
      await buildImage(play, project, desk)
      const detail = await watch.detail(project)
      const isHolder = project.mustRun && detail?.summary.hosts.includes(desk) === true
      // The user publishes the port by hand. Without a deployed project, the file alone says which logins there are.
      play.visitor.letIn(project, deployed === null ? GUARDS : ['port'])
      const { isDone } = await compose(play, desk, folderOf(project), 'up -d')
      const { mounted } = await watch.services()
      const seen = mounted.filter((each) => each.project === project.name && each.host === desk)
      const disposable = file.mounts.filter(({ isDisposable }) => isDisposable).map(({ store }) => store)
      play.report(
        ...judgeByHand(
          model,
          seen.filter(({ store }) => !disposable.includes(store)),
        ),
      )
      watch.takeStarts()
      project.isDisturbed = true
      if (isHolder) return
      const isLive = seen.every(({ store, markers }) => fits(model.store(store).possible, markers))
      const isAtHome = file.mounts.every(({ store }) => (model.store(store).host ?? desk) === desk)
      if (deployed === null && isDone && isLive && isAtHome)
        project.plain = { host: desk, folder: folderOf(project), spec: file }
      else await compose(play, desk, folderOf(project), 'down')
      watch.takeStarts()
    },
  },
  /** `import a`, only in replays: `constellation import` adopts what plain Compose runs. It gets no folder, so the labels must lead to it. */
  import: {
    async run(play, project) {
      const { plain, deployed, name, desk } = project
      if (plain?.host !== desk || deployed !== null) return false
      const isEdited = JSON.stringify(plain.spec) !== JSON.stringify(project.file)
      const { isDone, text } = await play.change(project, `import ${name} --yes`, { spec: project.file })
      if (!isDone && !isEdited)
        play.report(violation('5', 'no-start', `import does not adopt ${name}: ${text.trim()}`))
    },
  },
  /** `docker compose down`, also on a project that the product runs. */
  down: {
    weight: () => 1.5,
    async run(play, project) {
      const { host, folder, spec } = project.plain ?? {
        host: project.desk,
        folder: folderOf(project),
        spec: null,
      }
      await compose(play, host, folder, 'down')
      // Plain Compose forgets its anonymous volumes with its containers.
      for (const { store, source } of spec?.mounts ?? [])
        if (source.kind === 'anonymous') play.model.store(store).possible = null
      project.plain = null
      // After a first deploy that has failed, only the containers of plain Compose ran.
      if ((await play.watch.detail(project))?.summary.version === null) project.mustRun = false
    },
  },
  /** Stops the project, deletes a volume and creates it again, and starts the project. If it stays down, the user helps it up. */
  recreate: {
    weight: (sketch) => when(sketch.isDeployed && storesIn(sketch, 'volume', 'named').length > 0, 1.5),
    draw: (sketch, dice) => [dice.pick(storesIn(sketch, 'volume', 'named'))],
    async run(play, project, id) {
      const mount = mountsOf(project).find(({ store }) => store === id)
      if (mount?.source.kind !== 'volume' || !project.mustRun) return false
      const [store, wanted] = [play.model.store(id), `volume:${mount.source.key}`]
      const place = (await play.watch.detail(project))?.data.find(({ key }) => key === wanted)?.places[0]
      if (place === undefined || store.users.length > 1 || !(await stop(play, project)).isDone) return false
      const again = `docker ps -aq -f volume=${place.place} | xargs -r docker rm -f; docker volume rm ${place.place}; docker volume create ${place.place}`
      await play.shell(play.cluster.host(place.node), again)
      store.mayBeGone = true
      await play.command(project, `projects start ${project.name} --detach`)
      await untilStartedOrRefused(play, project)
      await play.check([])
      if (project.mustRun) return
      const backup = await newestBackup(play, project)
      if (backup?.contents.has(id) && (await restore(play, project, backup, '')).isDone) return
      const contents = new Map([[id, ['']]])
      const accept = () =>
        play.change(project, `projects move ${project.name} ${place.node} --existing --yes`, { contents })
      if (!(await accept()).text.includes('try again')) return
      await untilStartedOrRefused(play, project)
      await accept()
    },
  },
  /** `block a 1|2`: a plain container takes the project's port on another host, or gives it back. */
  block: {
    weight: ({ isDeployed, hasStandby }) => when(isDeployed, hasStandby ? 2.5 : 1),
    draw: (_, dice) => [dice.pick(['1', '1', '2'])],
    async run(play, project, which) {
      const host = await otherHost(play, project, which)
      if (host === undefined) return false
      if (project.blocked.has(host)) return freePort(play, project, host)
      const name = blockerOf(project)
      const other = { ...project, name }
      await buildImage(play, other, host)
      const start = `docker run -d --restart always --name ${name} -p ${project.port}:80 ${imageOf(other)} sleep 1d`
      if ((await play.shell(play.cluster.host(host), start)).isDone) project.blocked.add(host)
      play.cluster.disturbedMs = Date.now()
    },
  },
  /** `projects release`, and then `docker compose up -d` where it says. */
  release: {
    needs: 'release',
    weight: ({ isDeployed }) => when(isDeployed, 3),
    draw(sketch) {
      Object.assign(sketch, { isDeployed: false, isStopped: false, hasStandby: false, versions: 0 })
      return []
    },
    async run(play, project) {
      const { deployed: spec, name } = project
      if (spec === null) return false
      // The user goes on with the file that was deployed.
      play.edit(project, spec)
      const holder = await holderOf(play, project)
      const result = await play.change(project, `projects release ${name} --yes --json`)
      if (!result.isDone) return
      const { node, folder } = JSON.parse(result.out)
      Object.assign(project, { plain: { host: node, folder, spec }, mustRun: false })
      // The live data are no longer in the product's care.
      const own = play.model.storesOf(project).map(({ id }) => id)
      const isLive = ({ finds }: Entry): boolean =>
        finds.length === 0 ||
        finds.some(({ place, path }) => place.state === 'live' && !path.includes('/snapshots/'))
      play.watch.ledger.forget((entry) => own.includes(entry.store) && isLive(entry))
      for (const { store, isDisposable } of spec.mounts)
        if (isDisposable) play.model.store(store).possible = null
      const up = await compose(play, node, folder, 'up -d')
      const mayFail =
        project.blocked.has(holder ?? '') ||
        play.cluster.hasFullDisk ||
        play.model.storesOf(project).some(({ mayBeGone }) => mayBeGone)
      const { running } = await play.check([], { 1: '5' })
      if (!runs(project, running) && !mayFail)
        play.report(
          violation(
            '5',
            'no-start',
            `plain Compose does not start ${name} after its release: ${up.text.trim().split('\n').at(-1)}`,
          ),
        )
    },
  },
} satisfies Record<string, ProjectOperation>

function compose(play: Play, host: string, folder: string, words: string): ReturnType<Play['shell']> {
  return play.shell(play.cluster.host(host), `cd ${folder}; docker compose ${words}`)
}
