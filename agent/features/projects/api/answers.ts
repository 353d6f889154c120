import { type Static, type TSchema, Type } from 'typebox'
import type { HostSelector, Placement, Strategy } from '../../../../providers/projects/project.ts'
import type { Bundle } from '../../../../providers/projects/version.ts'
import { SOURCE_NAME } from '../../../../providers/sources/source.ts'
import { nullable } from '../../../http/base/schemas.ts'
import { BackupEntry, BackupStatus } from './backups/answers.ts'
import { DryRun, SnapshotId, StandbyDetail, StandbyRequest, SurvivalPlan } from './standby-answers.ts'

/* The bodies of requests and answers below /api/v1/projects and /api/v1/secrets. No answer holds a file, a variable or a secret. */

const text = (description: string) => Type.String({ description })
const flag = (description: string) => Type.Boolean({ description })
const exactly = { additionalProperties: false }
/** A schema for a type that is declared elsewhere. */
const typed = <T>(schema: TSchema) => Type.Unsafe<T>(schema)
const Names = Type.Array(Type.String())
const Time = text('ISO 8601')
const VersionNumber = Type.Integer({ minimum: 1 })

const HostsSchema = typed<HostSelector>(
  Type.Union([
    Type.Object({ kind: Type.Literal('any') }, exactly),
    Type.Object(
      { kind: Type.Literal('nodes'), nodes: Type.Array(Type.String(), { minItems: 1, uniqueItems: true }) },
      exactly,
    ),
    Type.Object(
      { kind: Type.Literal('meta'), meta: Type.Record(Type.String(), Type.String(), { minProperties: 1 }) },
      exactly,
    ),
  ]),
)
const Count = Type.Integer({ minimum: 1, maximum: 100 })
const PLACEMENT = {
  on: HostsSchema,
  copies: Type.Object({ min: Count, max: Count }, exactly),
  cpu: nullable(Type.Number({ exclusiveMinimum: 0, description: 'Percent of one core to scale towards' })),
  isOnce: flag('Two copies must never run at the same time'),
  failsBack: flag('A copy goes back to a preferred host when that returns'),
}
const PlacementSchema = typed<Placement>(Type.Object(PLACEMENT))
const StrategySchema = typed<Strategy>(
  Type.Union([
    Type.Object({ kind: Type.Enum(['rolling', 'keep-old']) }, exactly),
    Type.Object(
      { kind: Type.Literal('canary'), percent: Type.Integer({ minimum: 1, maximum: 99 }) },
      exactly,
    ),
  ]),
)
const Variables = Type.Record(Type.String(), Type.String())
const Logins = Type.Array(
  Type.Object(
    { registry: Type.String(), username: Type.String(), password: Type.String({ maxLength: 16_384 }) },
    exactly,
  ),
  { maxItems: 100 },
)
const BundleSchema = typed<Bundle>(
  Type.Object(
    {
      composeFiles: Type.Array(Type.String(), { minItems: 1 }),
      files: Type.Array(
        Type.Object(
          { path: Type.String(), base64: Type.String(), isExecutable: Type.Optional(Type.Literal(true)) },
          exactly,
        ),
      ),
      variables: Variables,
      logins: Logins,
    },
    exactly,
  ),
)
const PinnedImage = Type.Object(
  {
    reference: text('What the hosts run'),
    digest: Type.Optional(text('Of an image that a registry has')),
    platforms: Names,
    origin: Type.Optional(text('The node that has an image that no registry has')),
  },
  exactly,
)
const Confirmation = Type.Object(
  { digest: Type.String(), images: Type.Record(Type.String(), PinnedImage) },
  { ...exactly, description: 'Send it with the same request to deploy this plan, or nothing' },
)

const Refusal = Type.Object({
  where: nullable(text('Such as compose.yaml:12')),
  message: Type.String(),
  remedy: Type.String(),
})
export type Refusal = Static<typeof Refusal>

const DEPLOY_OPTIONS = {
  placement: Type.Optional(
    Type.Partial(Type.Object(PLACEMENT), { ...exactly, description: 'What is left out stays as it is' }),
  ),
  services: Type.Optional(
    Type.Record(
      Type.String(),
      Type.Partial(
        Type.Object({ ...PLACEMENT, standby: Type.Union([Type.Boolean(), text('A host')]) }),
        exactly,
      ),
      {
        maxProperties: 100,
        description: 'By service. Each of these services gets a group with its own placement',
      },
    ),
  ),
  ungroup: Type.Optional(flag('Forget which services earlier deploys have placed')),
  strategy: Type.Optional(StrategySchema),
  standby: Type.Optional(StandbyRequest),
  healthyWithinMs: Type.Optional(Type.Integer({ minimum: 1_000, maximum: 86_400_000 })),
  dryRun: Type.Optional(flag('Only answer the plan')),
  confirmation: Type.Optional(Confirmation),
}

export const DeployRequest = Type.Object(
  {
    bundle: BundleSchema,
    filledFolders: Type.Optional(
      Type.Array(
        Type.Object(
          {
            key: text('Of its data item'),
            path: Type.Optional(text("On the caller's side")),
            ...Refusal.properties,
          },
          exactly,
        ),
        {
          description:
            "Folders that are bound writable and have files on the caller's side. Each is refused unless a host has it",
        },
      ),
    ),
    folder: Type.Optional(
      Type.String({
        maxLength: 4096,
        description: 'Where the files lie on the host of this agent, to find data beside them',
      }),
    ),
    ...DEPLOY_OPTIONS,
  },
  exactly,
)
export type DeployRequest = Static<typeof DeployRequest>

const PathInSource = (description: string) => Type.String({ minLength: 1, maxLength: 1024, description })

export const ProjectFollowRequest = Type.Object(
  {
    source: Type.String({ pattern: SOURCE_NAME.source }),
    path: Type.Optional(PathInSource('The folder of the project within the source, or its Compose file')),
    files: Type.Optional(Type.Array(PathInSource('A Compose file, as with -f'), { maxItems: 20 })),
    variables: Type.Optional(Variables),
    logins: Type.Optional(Logins),
    ...DEPLOY_OPTIONS,
  },
  {
    ...exactly,
    description: 'The variables, the logins and the strategy also count for each later revision',
  },
)
export type ProjectFollowRequest = Static<typeof ProjectFollowRequest>

export const DeployPlan = Type.Object({
  project: Type.String(),
  from: nullable(Type.Integer({ description: 'The version that runs' })),
  version: Type.Integer({ description: 'The version that will run. The same as `from` if its content is' }),
  changesNothing: Type.Boolean(),
  placement: PlacementSchema,
  strategy: StrategySchema,
  healthyWithinMs: Type.Optional(
    Type.Integer({ description: 'How long a new container may take to get healthy' }),
  ),
  hosts: Type.Array(Type.String(), { description: 'Where copies will run' }),
  services: Type.Array(
    Type.Object({
      name: Type.String(),
      action: Type.Enum(['start', 'unchanged', 'side-by-side', 'stop-first', 'run', 'remove']),
      text: text('What happens to it and why, in one line'),
      downMs: nullable(Type.Integer({ description: 'How long the last update that stopped first took' })),
    }),
  ),
  images: Type.Array(
    Type.Object({ name: text('As in the file'), reference: Type.String(), text: text('How it was pinned') }),
  ),
  data: Type.Array(
    Type.Object({
      key: Type.String(),
      scope: Type.Enum(['local', 'shared', 'disposable']),
      text: text('Where it is or will be, and whether it ties the project to that host'),
    }),
  ),
  survival: Type.Optional(SurvivalPlan),
  backup: Type.Optional(Type.String({ description: 'What the backups of its local data lack' })),
  groups: Type.Optional(
    Type.Array(
      Type.Object({
        name: Type.String(),
        services: Names,
        reasons: Type.Array(text('Why its services stay together')),
        placement: PlacementSchema,
        hosts: Names,
        survival: Type.Optional(SurvivalPlan),
        backup: Type.Optional(Type.String()),
      }),
      { description: 'Of a split project. The fields of the same names above are those of the first group' },
    ),
  ),
  adopts: Type.Array(Type.String(), { description: 'Hosts whose containers or data it takes over' }),
  secrets: Names,
  sources: Type.Optional(
    Type.Array(
      Type.Object({ name: Type.String(), use: Type.Enum(['follows', 'mounts']), text: Type.String() }),
    ),
  ),
  notes: Type.Array(Type.Object({ where: nullable(Type.String()), message: Type.String() })),
  refusals: Type.Array(Refusal, {
    description: 'With any, nothing is deployed, and the rest may be incomplete',
  }),
  confirmation: nullable(Confirmation),
})
export type DeployPlan = Static<typeof DeployPlan>

export const ProjectSummary = Type.Object({
  name: Type.String(),
  state: text('One word, such as running'),
  text: text('What it does or what is wrong, in one line'),
  wanted: Type.Enum(['running', 'stopped', 'removed', 'removed-with-data']),
  version: nullable(Type.Integer({ description: 'The last one that got healthy on all its hosts' })),
  placement: PlacementSchema,
  ready: Type.Integer({ description: 'Copies that are ready on living hosts' }),
  hosts: Type.Array(Type.String(), { description: 'Those that should run a copy' }),
  copies: Type.Optional(
    Type.Integer({ description: 'Of a split project: how many copies its groups should have together' }),
  ),
})
export type ProjectSummary = Static<typeof ProjectSummary>

const mayBeStale = flag('This node has no leader, so it may have missed changes')

export const ProjectList = Type.Object({
  projects: Type.Array(ProjectSummary),
  hosts: Type.Array(Type.String(), { description: 'The living hosts that run projects' }),
  mayBeStale,
})
export type ProjectList = Static<typeof ProjectList>

/** What a project and each of its groups have alike. */
const RecordDetail = Type.Object({
  summary: ProjectSummary,
  copies: Type.Array(
    Type.Object({
      node: Type.String(),
      group: Type.Optional(text('The label of its group')),
      number: Type.Optional(
        Type.Integer({ description: 'In a group, its containers are called SERVICE-NUMBER' }),
      ),
      role: Type.Enum(['copy', 'spare', 'leaving'], {
        description: 'A spare only keeps files and images ready',
      }),
      state: Type.Enum(['working', 'ready', 'sick', 'failed', 'no-data', 'unreachable']),
      text: Type.String(),
      version: nullable(Type.Integer({ description: 'What it should run' })),
      running: nullable(Type.Integer()),
      beside: nullable(Type.Object({ version: Type.Integer(), percent: Type.Number() })),
      isGuarded: Type.Boolean(),
      downMs: nullable(
        Type.Number({ description: 'How long its last update left a service without a container' }),
      ),
      since: nullable(Time),
      awaited: Type.Optional(
        Type.Array(Type.String(), {
          description: 'The services whose new containers are slow to get healthy',
        }),
      ),
    }),
  ),
  isPlaced: Type.Optional(
    flag('Its copies are on hosts that its placement allows, and the scheduler has no other orders for them'),
  ),
  rollout: nullable(
    Type.Object({
      from: nullable(Type.Integer()),
      to: Type.Integer(),
      strategy: StrategySchema,
      step: Type.Enum(['preparing', 'updating', 'waiting', 'rolling-back']),
      reason: nullable(text('Why it rolls back')),
      since: Time,
    }),
  ),
  move: nullable(
    Type.Object({
      id: Type.String(),
      from: Type.String(),
      to: Type.String(),
      step: Type.Enum(['preparing', 'stopping', 'copying', 'starting']),
      kind: Type.Optional(
        Type.Enum(['adoption', 'release', 'switchover', 'takeover', 'forced-takeover', 'restore'], {
          description: 'What it does with the pool of a project that has a standby',
        }),
      ),
      snapshot: Type.Optional(SnapshotId),
      backup: Type.Optional(text('The id of the backup that it restores')),
      text: text('What the target says'),
      bytes: Type.Number(),
      since: Time,
    }),
  ),
  services: Type.Array(
    Type.Object({
      name: Type.String(),
      image: Type.String(),
      stopsFirst: nullable(text('Why an update stops it first')),
      isRouted: Type.Boolean(),
      isJob: Type.Boolean(),
    }),
  ),
  data: Type.Array(
    Type.Object({
      key: Type.String(),
      scope: Type.Enum(['local', 'shared', 'disposable']),
      services: Names,
      places: Type.Array(Type.Object({ node: Type.String(), place: text('A volume or a path') })),
    }),
  ),
  standby: Type.Optional(StandbyDetail),
  backups: Type.Optional(BackupStatus),
  outcomes: Type.Array(
    Type.Object({
      of: Type.Union([Type.Integer(), Type.String()], { description: 'A version, or the id of a move' }),
      result: Type.Enum(['done', 'failed', 'given-up']),
      text: Type.String(),
      at: Time,
    }),
    { description: 'Oldest first' },
  ),
})
export type RecordDetail = Static<typeof RecordDetail>

const GroupDetail = Type.Object({
  label: text('The service after which users call it'),
  ...RecordDetail.properties,
})
export type GroupDetail = Static<typeof GroupDetail>

export const ProjectDetail = Type.Object({
  ...RecordDetail.properties,
  urls: Type.Array(Type.String(), { description: 'Where visitors find it, by its routes' }),
  follows: Type.Optional(
    Type.Object({
      source: Type.String(),
      path: text('Within the source'),
      state: Type.Enum(['current', 'deploying', 'waiting', 'refused', 'failed', 'held']),
      text: text('What has become of the current revision, in one line'),
      refusals: Type.Array(text('With file and line')),
    }),
  ),
  mounts: Type.Optional(Type.Array(Type.Object({ volume: Type.String(), source: Type.String() }))),
  history: Type.Array(
    Type.Object({
      number: Type.Integer(),
      at: Time,
      by: Type.String(),
      cause: Type.String(),
      isCurrent: Type.Boolean(),
      images: Type.Record(Type.String(), Type.String(), { description: 'What each name was pinned to' }),
      secrets: Names,
    }),
    { description: 'Oldest first' },
  ),
  groups: Type.Optional(
    Type.Array(GroupDetail, {
      description:
        'Of a split project, the main group first. Above, placement, move, standby and backups are those of the main group, and the rest covers all',
    }),
  ),
  dependencies: Type.Optional(
    Type.Array(
      Type.Object({
        service: Type.String(),
        on: Type.String(),
        condition: Type.Enum(['started', 'healthy', 'completed']),
        isUnmet: flag('It leads to another group, in which no living host meets it'),
      }),
      { description: 'The depends_on of a split project' },
    ),
  ),
  mayBeStale,
})
export type ProjectDetail = Static<typeof ProjectDetail>

export const RouteAnswers = Type.Object({
  routes: Type.Array(
    Type.Object({
      url: Type.String(),
      node: text('The host whose Traefik was asked'),
      fault: nullable(text('Such as "answers 502"; null if the application or a middleware has answered')),
    }),
    { description: 'Empty if no host has a Traefik on port 80 or 443' },
  ),
})
export type RouteAnswers = Static<typeof RouteAnswers>

/** `project` is null after a dry run. */
export const DeployAnswer = Type.Object({ plan: DeployPlan, project: nullable(ProjectDetail) })
export type DeployAnswer = Static<typeof DeployAnswer>

export const BackupRestoreAnswer = Type.Object({
  project: ProjectDetail,
  backup: BackupEntry,
  others: Type.Array(BackupEntry, {
    description:
      'The backups of further groups. `backup` of a request takes all ids, with commas between them',
  }),
  notes: Type.Array(text('What to know before agreeing')),
})
export type BackupRestoreAnswer = Static<typeof BackupRestoreAnswer>

export const DeployRefusal = Type.Object({
  error: Type.Object({ code: Type.String(), message: Type.String() }),
  plan: DeployPlan,
})
export type DeployRefusal = Static<typeof DeployRefusal>

export const ProjectRollbackRequest = Type.Object(
  {
    to: Type.Optional(VersionNumber),
    withData: Type.Optional(flag('Also restore the data as that version has left them')),
    snapshot: Type.Optional(text('With withData: refuse unless this is the snapshot, as a dry run has said')),
    dryRun: DryRun,
  },
  exactly,
)
export type ProjectRollbackRequest = Static<typeof ProjectRollbackRequest>

export const ScaleRequest = Type.Object(
  { copies: PLACEMENT.copies, cpu: Type.Optional(PLACEMENT.cpu) },
  exactly,
)
export type ScaleRequest = Static<typeof ScaleRequest>

export const MoveRequest = Type.Object(
  {
    to: Type.String(),
    from: Type.Optional(text('Needed if there are several copies')),
    empty: Type.Optional(flag('Begin there without the data, which are lost or missing')),
    existing: Type.Optional(
      flag('Copy nothing, and go on with the data that it has, such as a restored backup'),
    ),
  },
  exactly,
)
export type MoveRequest = Static<typeof MoveRequest>

export const SecretList = Type.Object({
  secrets: Type.Array(
    Type.Object({
      name: Type.String(),
      at: Time,
      by: Type.String(),
      usedBy: Names,
      sources: Names,
      backups: Type.Optional(
        Type.Array(Type.String(), {
          description: 'The projects with a backup target that uses it; `_cluster` for the cluster',
        }),
      ),
      isLocked: flag('No cluster key of this node opens its value'),
    }),
  ),
  mayBeStale,
})
export type SecretList = Static<typeof SecretList>

export const SecretAnswer = Type.Object({
  name: Type.String(),
  isChanged: flag('False if it had this value already'),
  rolls: Type.Array(Type.String(), { description: 'The projects that get a new version for it' }),
})
export type SecretAnswer = Static<typeof SecretAnswer>
