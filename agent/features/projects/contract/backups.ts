import { type Static, Type } from 'typebox'
import { nullable } from '../../../http/base/schemas.ts'
import { KitPage } from './kit.ts'
import { closed, exactly, flag, list, mayBeStale, NextDeploy, Time, text } from './schemas.ts'

/* The requests and answers about backups. No answer holds a password or the command of a dump, which may contain one. */

const given = (description: string) => Type.String({ minLength: 1, maxLength: 4096, description })
const Moment = (description: string) =>
  Type.Integer({ minimum: 0, maximum: 8e15, description: `${description}, in milliseconds since 1970` })
const Interval = nullable(
  Type.Integer({ minimum: 60_000, maximum: 366 * 86_400_000, description: 'Null means only on request' }),
)
const At = Type.Optional(
  closed(
    {
      hour: Type.Integer({ minimum: 0, maximum: 23 }),
      minute: Type.Integer({ minimum: 0, maximum: 59 }),
      timeZone: given('Such as Europe/Berlin'),
    },
    'The time of day that the schedules keep when the clocks change',
  ),
)
const Periods = Type.Optional(Type.Integer({ minimum: 1, maximum: 9999 }))
const Keep = closed(
  { hourly: Periods, daily: Periods, weekly: Periods, monthly: Periods, yearly: Periods },
  'For how many periods of each length the last backup is kept',
)
const Method = Type.Enum(['snapshot', 'stop', 'dump', 'version'])
const Kind = Type.Enum(['backup', 'verify'])
const Copy = text('The host whose data it is about, if each copy has its own; otherwise empty')
const Group = Type.Optional(
  text('The group of a split project whose data it is about, unless that is the main one'),
)
const DryRun = Type.Optional(flag('Change nothing, and answer what would happen'))

export const TargetRequest = closed({
  address: given('NODE, NODE:/PATH, /PATH, s3:https://HOST/BUCKET/PREFIX or sftp:USER@HOST:/PATH'),
  secret: Type.Optional(given('The name of the secret with the keys for S3 or SFTP')),
  hostKey: Type.Optional(given('The public key of an SFTP server')),
  password: Type.Optional(given('Of the repository')),
  passwordSecret: Type.Optional(given('Instead: the name of the secret with that password')),
})

export const BackupPolicyRequest = closed(
  {
    to: Type.Optional(TargetRequest),
    takesOver: Type.Optional(
      flag('With `to`: if another cluster owns the repository, this one takes its place'),
    ),
    remove: Type.Optional(
      given(
        'The address of a target that becomes a former one, or of a former one to forget. Its repository stays',
      ),
    ),
    everyMs: Type.Optional(Interval),
    verifyEveryMs: Type.Optional(Interval),
    keep: Type.Optional(Type.Object(Keep.properties, { ...exactly, minProperties: 1 })),
    anchorMs: Type.Optional(Moment('One of the scheduled times')),
    at: At,
    dumps: Type.Optional(
      Type.Array(
        closed({
          service: given('Of the Compose file'),
          spec: given('postgres, mariadb, sqlite:/PATH, or a command that prints the dump'),
          load: Type.Optional(given('A command that reads the dump')),
        }),
        { maxItems: 20 },
      ),
    ),
    excludes: Type.Optional(Type.Array(given('A pattern'), { maxItems: 100 })),
    dryRun: DryRun,
  },
  'Omitted fields keep their values. Without `to`, it applies to all targets',
)
export type BackupPolicyRequest = Static<typeof BackupPolicyRequest>

export const PasswordOffer = closed({ password: given('For all backups of the cluster') })

export const PasswordAnswer = Type.Object({ isTaken: flag('False if the cluster has a password already') })
export type PasswordAnswer = Static<typeof PasswordAnswer>

export const BackupRunRequest = closed({ kind: Kind, address: Type.Optional(given('Only this target')) })

export const BackupSearchRequest = closed({ from: TargetRequest })

export const BackupRestoreRequest = closed({
  from: Type.Optional(TargetRequest),
  kit: Type.Optional(KitPage),
  backup: Type.Optional(given('The id of a backup. By default the newest')),
  atMs: Type.Optional(Moment('Instead: the latest backup up to this time')),
  groups: Type.Optional(
    Type.Array(given('The name of a group'), {
      minItems: 1,
      maxItems: 12,
      description: 'Of a split project: only these groups get their data back',
    }),
  ),
  on: Type.Optional(given('The host that receives the data')),
  ignoresLoadErrors: Type.Optional(
    flag('An error in a dump does not fail the restore, and is listed in its result'),
  ),
  as: Type.Optional(given('The name of a new project, which takes no routes or ports')),
  dryRun: DryRun,
})

export const ClusterRestoreRequest = closed({
  from: Type.Optional(TargetRequest),
  backup: BackupRestoreRequest.properties.backup,
})

const Result = nullable(
  Type.Object({ isOk: Type.Boolean(), text: Type.String(), node: Type.String(), at: Time }),
)

const BackupTaskStatus = Type.Object({
  key: Type.String(),
  kind: Kind,
  address: text('Of its target'),
  copy: Copy,
  group: Group,
  state: Type.Enum(['idle', 'requested', 'running']),
  obstacle: nullable(text('Why it cannot run now')),
  next: nullable(Time),
  last: Result,
  lastOk: Result,
  standing: Type.Optional(
    Type.Object(
      {
        state: Type.Enum(['unreadable', 'not-verified', 'partly-verified', 'verified']),
        reason: nullable(Type.String()),
      },
      {
        description:
          'Of the last good backup. Absent if verifications are off and nothing is known to be wrong',
      },
    ),
  ),
  warning: Type.Optional(text('What the last good backup has found wrong')),
})
export type BackupTaskStatus = Static<typeof BackupTaskStatus>

export const BackupStatus = Type.Object({
  targets: Type.Array(
    Type.Object({
      address: Type.String(),
      secret: nullable(Type.String()),
      hostKey: nullable(Type.String()),
      everyMs: Interval,
      verifyEveryMs: Interval,
      keep: Keep,
    }),
  ),
  formerTargets: Type.Optional(
    Type.Array(text('The address of a target that gets no more backups, and is still read')),
  ),
  tasks: list('Empty once the project is removed', BackupTaskStatus),
  running: nullable(Type.Object({ node: Type.String(), text: text('Its progress'), since: Time })),
  dumps: Type.Array(Type.Object({ service: Type.String(), recipe: Type.String() })),
  excludes: Type.Array(Type.String()),
})
export type BackupStatus = Static<typeof BackupStatus>

export const BackupStatusAnswer = Type.Object({ ...BackupStatus.properties, mayBeStale })
export type BackupStatusAnswer = Static<typeof BackupStatusAnswer>

export const BackupPlan = Type.Object({
  ...BackupStatus.properties,
  target: nullable(text('The address of `to`, as it is stored')),
  anchorMs: Moment('One of the scheduled times'),
  at: At,
  needsPassword: flag('The cluster has no password for backups yet, so the change needs `to.password`'),
  method: nullable(Method),
  saved: Type.Array(text('The key of a data item')),
  omitted: Type.Array(
    Type.Object({
      key: Type.String(),
      reason: Type.Enum(['excluded', 'dumped', 'shared', 'disposable', 'standby-excluded']),
    }),
  ),
  leftOut: list(
    'What is left out apart from whole data items and exclusions',
    Type.Object({ what: Type.String(), why: Type.String() }),
  ),
  repositories: Type.Array(
    Type.Object({ address: Type.String(), location: text('Where the repository is') }),
  ),
  notes: Type.Array(text('A sentence')),
  nextDeploy: Type.Optional(NextDeploy),
})
export type BackupPlan = Static<typeof BackupPlan>

export const BackupRunAnswer = Type.Object({ tasks: Type.Array(text('The key of a requested task')) })
export type BackupRunAnswer = Static<typeof BackupRunAnswer>

export const BackupEntry = Type.Object({
  id: Type.String(),
  at: Time,
  version: Type.Integer(),
  method: Method,
  copy: Copy,
  group: Group,
  bytes: Type.Number(),
  places: Type.Array(Type.Object({ address: Type.String(), snapshot: text('The id that restic knows') })),
})
export type BackupEntry = Static<typeof BackupEntry>

export const BackupList = Type.Object({
  backups: list('Oldest first', BackupEntry),
  problems: list(
    'The targets that could not be read',
    Type.Object({
      address: Type.String(),
      text: Type.String(),
      isFormer: Type.Optional(flag('It gets no more backups')),
      isMissing: Type.Optional(flag('It has answered, and has no repository of this name')),
    }),
  ),
})
export type BackupList = Static<typeof BackupList>

export const BackedUpProjects = Type.Object({
  projects: Type.Array(
    Type.Object({
      name: Type.String(),
      damage: nullable(text('Why it needs a restore')),
      groups: Type.Optional(Type.Array(text('A group of a split project that needs it'))),
      isPending: flag('None of its hosts has reported a result yet'),
    }),
  ),
  mayBeStale,
})
export type BackedUpProjects = Static<typeof BackedUpProjects>
