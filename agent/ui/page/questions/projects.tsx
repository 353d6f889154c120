import type { ProjectDetail, ProjectSummary, RecordDetail } from '../../../features/projects/api/answers.ts'
import type { BackupTaskStatus } from '../../../features/projects/api/backups/answers.ts'
import { type Api, url } from '../data/api.ts'
import type { Question } from '../data/app.ts'
import { type ListedSecret, placementOf } from '../data/projects.ts'
import { listed } from '../data/words.ts'
import { Field } from '../parts/dialog.tsx'
import { demandPrivacy } from './deploy.tsx'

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

/** Without `to`, it ends the rollout that is under way. */
export function rollBack(api: Api, name: string, to?: number): Question {
  return {
    title: to === undefined ? `End the update of ${name}?` : `Roll ${name} back to version ${to}?`,
    says: 'The earlier files and images run again. What the application has changed in its data stays changed.',
    verb: 'Roll back',
    run: () => post(api, name, 'rollback', { to }).then(() => `${name} is rolling back.`),
  }
}

export function scale(
  api: Api,
  { name, placement: { copies, cpu } }: ProjectSummary,
  shown = name,
): Question {
  return {
    title: `Scale ${shown}`,
    says: 'Each copy runs on a host of its own. With a range such as 2..5, their load decides.',
    verb: 'Scale',
    fields: (
      <>
        <Field label="Copies">
          <input name="copies" defaultValue={[...new Set([copies.min, copies.max])].join('..')} required />
        </Field>
        <Field label="For a range: percent of a core that a copy should use">
          <input name="cpu" type="number" min={1} defaultValue={cpu ?? ''} />
        </Field>
      </>
    ),
    async run(field) {
      const placement = placementOf('', field('copies'))
      const isRange = placement.copies?.min !== placement.copies?.max
      const answer = await post(api, name, 'scale', {
        ...placement,
        cpu: (isRange && Number(field('cpu'))) || null,
      })
      return withNextDeploy(`${shown} is being scaled.`, answer)
    },
  }
}

export function move(
  api: Api,
  { summary, data, standby }: RecordDetail,
  from: string,
  hosts: readonly string[],
  shown = summary.name,
): Question {
  const hasData = data.some(({ scope }) => scope === 'local')
  return {
    title: `Move ${shown} from ${from}?`,
    says: standby
      ? 'It stops briefly to send its last writes, and starts on the other host. Nothing is lost.'
      : hasData
        ? `It stops, its data are copied and compared, and it starts on the other host. It is down meanwhile. The old data stay on ${from}.`
        : 'It has no local data, so the other host starts a new copy.',
    verb: 'Move',
    fields: (
      <Field label="New host">
        <select name="to" required>
          {hosts
            .filter((host) => !summary.hosts.includes(host))
            .map((host) => (
              <option key={host}>{host}</option>
            ))}
        </select>
      </Field>
    ),
    run: (field) =>
      post(api, summary.name, 'move', { from, to: field('to') }).then((answer) =>
        withNextDeploy(`${shown} is moving.`, answer),
      ),
  }
}

export function runBackupTask(api: Api, name: string, { kind, address }: BackupTaskStatus): Question {
  return {
    title: `${BACKUP_VERBS[kind]} ${name} now?`,
    says:
      kind === 'backup'
        ? `Its data and its version are saved to ${address}. Unless it has a standby or dumps, it stops for a last short pass over its data.`
        : `The newest backup on ${address} is restored as an isolated project, which is removed once it is healthy. ${name} keeps running.`,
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

export function remove(api: Api, { summary: { name }, data }: ProjectDetail): Question {
  return {
    title: `Remove ${name}?`,
    says: 'Its containers and versions are removed. Its data stay on their hosts, where a new deploy finds them.',
    verb: 'Remove',
    fields: data.length > 0 && (
      <Field label={`To delete its data too, type ${name}`}>
        <input name="volumes" />
      </Field>
    ),
    async run(field) {
      if (![name, ''].includes(field('volumes')))
        throw new Error(`Type ${name}, or nothing. Nothing was removed.`)
      await api.send(url`api/v1/projects/${name}?volumes=${field('volumes') === name}`, { method: 'DELETE' })
      location.hash = '#/projects'
      return `${name} is being removed.`
    },
  }
}

export function setSecret(api: Api, secret?: ListedSecret): Question {
  const users = secret?.usedBy.length ? ` ${listed(secret.usedBy)} will be updated with it.` : ''
  return {
    title: secret === undefined ? 'New secret' : `Change ${secret.name}`,
    says: `Nobody can read the value again, except the containers that get it.${users}`,
    verb: 'Save',
    fields: (
      <>
        {secret === undefined && (
          <Field label="Name">
            <input name="name" required />
          </Field>
        )}
        <Field label="Value">
          <input name="value" type="password" autocomplete="new-password" required />
        </Field>
      </>
    ),
    async run(field) {
      demandPrivacy()
      const name = secret?.name ?? field('name').trim()
      await api.send(url`api/v1/secrets/${name}`, { method: 'PUT', body: field('value') })
      return `${name} is saved.`
    },
  }
}

export function removeSecret(api: Api, { name }: ListedSecret): Question {
  return {
    title: `Remove ${name}?`,
    says: 'Its value cannot be brought back.',
    verb: 'Remove',
    run: () => api.send(url`api/v1/secrets/${name}`, { method: 'DELETE' }).then(() => `${name} is removed.`),
  }
}
