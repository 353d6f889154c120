import { contentsLines } from '../../../../providers/projects/data/summary.ts'
import type { DataAccount } from '../../../features/projects/contract/account.ts'
import type { ProjectDetail, ProjectSummary } from '../../../features/projects/contract/answers.ts'
import type { BackupTaskStatus } from '../../../features/projects/contract/backups.ts'
import { type Api, url } from '../data/api.ts'
import type { Question } from '../data/app.ts'
import { copiesOf } from '../data/projects.ts'
import { listed } from '../data/words.ts'
import { Field } from '../parts/dialog.tsx'
import { dataRollbackQuestion, rollbackQuestion } from './procedures.ts'

const ORDERS = {
  Promote: ['The new version gets all requests, and the old one is removed.', 'is being promoted'],
  Stop: ['Its containers are removed on all hosts. Its versions and its data stay.', 'is stopping'],
  Start: ['It runs its current version again.', 'is starting'],
} as const

export const BACKUP_VERBS = { backup: 'Back up', verify: 'Verify' } as const

function post(api: Api, name: string, verb: string, json: object = {}): Promise<Response> {
  return api.send(url`api/v1/projects/${name}/` + verb, { method: 'POST', body: JSON.stringify(json) })
}

async function withNextDeploy(notice: string, answer: Response): Promise<string> {
  const { nextDeploy } = (await answer.json()) as ProjectDetail
  return nextDeploy ? `${notice} ${nextDeploy.text}` : notice
}

export function projectOrder(api: Api, verb: keyof typeof ORDERS, name: string): Question {
  const [says, done] = ORDERS[verb]
  return {
    title: `${verb} ${name}?`,
    says,
    verb,
    run: () => post(api, name, verb.toLowerCase()).then(() => `${name} ${done}.`),
  }
}

/** Without `to`, it ends the rollout that is under way, or else goes back to the version before. */
export function rollBack(api: Api, name: string, to?: number, title?: string): Question {
  return {
    title: title ?? (to === undefined ? `End the update of ${name}?` : `Roll ${name} back to version ${to}?`),
    says: 'The earlier files, images and domains apply again. What the application has changed in its data stays changed.',
    verb: 'Roll back',
    run: async () => rollbackQuestion(api, name, to),
  }
}

/** A rollback to a version of the history. It names the domains that this version lacks, and with a standby it offers the data of that version. */
export function rollBackTo(api: Api, project: ProjectDetail, to: number): Question {
  const { summary, history, right, groups = [project] } = project
  const { name } = summary
  const domainsOf = (version: number | null): readonly string[] =>
    history.find(({ number }) => number === version)?.domains ?? []
  const lost = domainsOf(summary.version).filter((domain) => !domainsOf(to).includes(domain))
  return {
    ...rollBack(api, name, to),
    fields: (
      <>
        {lost.length > 0 && (
          <p class="warn">
            Visitors will no longer reach it at {listed(lost)}, since version {to} does not have that.
          </p>
        )}
        {right === 'write' && groups.some(({ standby }) => standby) && (
          <label>
            <input type="checkbox" name="data" /> Set its data back too. You see first what that loses
          </label>
        )}
      </>
    ),
    run: async (field) => (field('data') ? dataRollbackQuestion : rollbackQuestion)(api, name, to),
  }
}

export function scale(
  api: Api,
  { name, placement: { copies, cpu } }: ProjectSummary,
  { shown, allowsOne }: { readonly shown: string; readonly allowsOne: boolean },
): Question {
  return {
    title: `Scale ${shown}`,
    says: 'Each copy runs on a host of its own. With a range such as 2..5, their load decides.',
    verb: 'Scale',
    fields: (
      <>
        <Field label={allowsOne ? 'Copies' : 'Copies, at least 2: a single copy needs project:write'}>
          <input
            name="copies"
            defaultValue={[...new Set([copies.min, copies.max])].join('..')}
            pattern={allowsOne ? undefined : '(?!1$).*'}
            required
          />
        </Field>
        <Field label="For a range: percent of a core that a copy should use">
          <input name="cpu" type="number" min={1} defaultValue={cpu ?? ''} />
        </Field>
      </>
    ),
    async run(field) {
      const copies = copiesOf(field('copies'))
      const isRange = copies?.min !== copies?.max
      const answer = await post(api, name, 'scale', {
        copies,
        cpu: (isRange && Number(field('cpu'))) || null,
      })
      return withNextDeploy(`${shown} is being scaled.`, answer)
    },
  }
}

/** Restarts the copy on one host, and waits until it is healthy. */
export function restart(api: Api, name: string, node: string, shown = name): Question {
  return {
    title: `Restart ${shown} on ${node}?`,
    says: 'Its containers there stop and start again, with the same version and data. That copy serves nobody meanwhile.',
    verb: 'Restart',
    async run() {
      // The host keeps the time limits of the project, and the agent notices a host that falls silent.
      await api.send(url`api/v1/projects/${name}/restart`, {
        method: 'POST',
        body: JSON.stringify({ node }),
        signal: null,
      })
      return `${shown} is healthy again on ${node}.`
    },
  }
}

/** Without an address, the task runs for all targets of the project. */
export function runBackupTask(
  api: Api,
  name: string,
  { kind, address }: Pick<BackupTaskStatus, 'kind'> & { readonly address?: string },
): Question {
  return {
    title: `${BACKUP_VERBS[kind]} ${name} now?`,
    says:
      kind === 'backup'
        ? `Its data and its version are saved to ${address ?? 'all its targets'}. Unless it has a standby or dumps, it stops for a last short pass over its data.`
        : `The newest backup on ${address ?? 'each target'} is restored as an isolated project, which is removed once it is healthy. ${name} keeps running.`,
    verb: BACKUP_VERBS[kind],
    run: () =>
      post(api, name, 'backups/runs', { kind, address }).then(
        () => `The ${kind === 'backup' ? kind : 'verification'} of ${name} is requested.`,
      ),
  }
}

export function runJob(api: Api, name: string, service: string): Question {
  return {
    title: `Run ${service} now?`,
    says: 'It runs once in addition to its schedule. If it is running, the new run begins when that one has ended.',
    verb: 'Run',
    run: () => post(api, name, url`jobs/${service}/runs`).then(() => `A run of ${service} is requested.`),
  }
}

export function checkImages(api: Api, name: string): Question {
  return {
    title: `Check the images of ${name} now?`,
    says: 'The registries are asked whether its tags have moved. If it has automatic updates, a newer image is rolled out in their window.',
    verb: 'Check',
    run: () =>
      api
        .send(url`api/v1/outdated?project=${name}`, { method: 'POST' })
        .then(() => `The images of ${name} are being checked.`),
  }
}

export function remove(api: Api, name: string, offersData: boolean): Question {
  return {
    title: `Remove ${name}?`,
    says: 'Its containers and versions are removed. Its data stay on their hosts, where a new deploy finds them.',
    verb: 'Remove',
    fields: offersData && (
      <Field label={`To delete its data too, type ${name}`}>
        <input name="volumes" />
      </Field>
    ),
    async run(field) {
      if (![name, ''].includes(field('volumes')))
        throw new Error(`Type ${name}, or nothing. Nothing was removed.`)
      if (field('volumes') === '') return removed(api, name, url`volumes=false`)
      return removeWithData(api, await api.get<DataAccount>(url`api/v1/projects/${name}/data?sizes=false`))
    },
  }
}

/** Names each place and what it holds. Only the listed ones are deleted. */
function removeWithData(api: Api, { project, places, silent, withTrash = [] }: DataAccount): Question {
  const { doomed = [], spared = [] } = Object.groupBy(
    places.filter(({ state }) => state !== 'trash'),
    ({ sparedBecause }) => (sparedBecause === null ? 'doomed' : 'spared'),
  )
  const nameOf = ({ node, place }: DataAccount['places'][number]): string =>
    `${node}: ${'pool' in place ? `the pool ${place.pool}${place.snapshot ? `, snapshot ${place.snapshot}` : ''}` : 'path' in place ? place.path : `the volume ${place.volume}`}`
  const lines = [
    ...doomed.flatMap((each) => [
      `Deletes ${nameOf(each)} (${each.state}${withTrash.includes(each.node) ? '' : ', perhaps for good'})`,
      ...contentsLines(each, true).map((line) => `  ${line}`),
    ]),
    ...spared.map((each) => `Spares ${nameOf(each)}, since ${each.sparedBecause}`),
    ...silent.map((node) => `${node} did not answer, so it may have more.`),
  ]
  return {
    title: `Remove ${project} with these data?`,
    says: 'A host with a trash keeps them there for seven days, and they take their room until then. Backups stay.',
    verb: 'Delete',
    fields: <pre>{lines.join('\n')}</pre>,
    // An empty list must not be taken for none, which would allow everything.
    run: () => removed(api, project, url`volumes=true&places=${doomed.map(({ id }) => id).join() || 'none'}`),
  }
}

async function removed(api: Api, name: string, query: string): Promise<string> {
  await api.send(url`api/v1/projects/${name}?` + query, { method: 'DELETE' })
  location.hash = '#/projects'
  return `${name} is being removed.`
}
