import { type Static, Type } from 'typebox'
import { POOL_MOVES, type PoolMoveKind } from '../../../../providers/projects/model/operation.ts'
import { nullable } from '../../../http/base/schemas.ts'
import { BackupEntry, BackupStatus } from './backups.ts'
import {
  closed,
  DOMAIN,
  flag,
  integer,
  list,
  mayBeStale,
  Names,
  NextDeploy,
  object,
  PLACEMENT,
  PlacementSchema,
  PortDetail,
  StrategySchema,
  Time,
  text,
  texts,
  VersionNumber,
} from './schemas.ts'
import { DataRestoreRequest, DryRun, SnapshotId, StandbyDetail, TakeoverRequest } from './standby.ts'
import { AutoUpdateDetail } from './updates.ts'

/* The bodies of requests and answers below /api/v1/projects. No answer holds a file, a variable or a secret. */

export const ProjectSummary = Type.Object({
  name: Type.String(),
  address: Type.Optional(text('Of a group other than the main one: PROJECT/SERVICE, as commands take it')),
  state: text('One word, such as running'),
  text: text('What it does or what is wrong, in one line'),
  wanted: Type.Enum(['running', 'stopped', 'removed', 'removed-with-data']),
  version: nullable(integer('The last one that got healthy on all its hosts')),
  placement: PlacementSchema,
  ready: integer('Copies that are ready on living hosts'),
  hosts: texts('Those that should run a copy'),
  copies: Type.Optional(integer('Of a split project: how many copies its groups should have together')),
})
export type ProjectSummary = Static<typeof ProjectSummary>

const Protection = Type.Object({
  data: list(
    'One entry for each group that has local data or a standby',
    Type.Object({
      group: Type.Optional(text('Its label, in a split project')),
      standby: nullable(
        Type.Object({
          ...Type.Pick(StandbyDetail, ['state', 'holder', 'node', 'epoch', 'text', 'ageMs']).properties,
          writes: Type.Optional(
            Type.Enum(['confirming', 'stalled', 'alone', 'catching-up', 'unknown'], {
              description: 'Present with --confirm-writes',
            }),
          ),
        }),
      ),
    }),
  ),
  backups: BackupStatus.properties.tasks,
})
export type Protection = Static<typeof Protection>

const Places = Type.Object({
  copies: list(
    'Without spares',
    Type.Object({
      node: Type.String(),
      group: Type.Optional(text('Its label, in a split project')),
      state: text('That of the copy, or leaving, or unknown if nobody vouches for its last report'),
      text: Type.String(),
      version: nullable(integer('What it should run')),
    }),
  ),
  moves: list(
    'Those under way, also takeovers',
    Type.Object({ from: Type.String(), to: Type.String(), group: Type.Optional(Type.String()) }),
  ),
  urls: texts('Where visitors find it, by its routes'),
  domains: texts('Those of `deploy --domain`, which it also has while it has no route'),
  isVerification: Type.Optional(flag('It is the temporary test restore of a backup')),
})
export type Places = Static<typeof Places>

const CallerRight = Type.Optional(
  Type.Enum(['read', 'operate', 'write'], {
    description: 'The most that the caller may do with the project',
  }),
)

const ProjectAction = Type.Object({
  name: text('Of the project or its group'),
  action: Type.Enum(['stop', 'start', 'rollback', 'scale', 'scale-to-one'], {
    description: 'scale stands for any number of copies above one',
  }),
  to: Type.Optional(integer('The version, if a rollback names one')),
})
export type ProjectAction = Static<typeof ProjectAction>

export const ProjectList = Type.Object({
  projects: Type.Array(
    Type.Object({
      ...ProjectSummary.properties,
      protection: Type.Optional(Protection),
      places: Type.Optional(Places),
      right: CallerRight,
    }),
  ),
  hosts: texts('The living hosts that run projects'),
  onlyOwnProjects: Type.Optional(flag('The caller may not read all projects')),
  at: Type.Optional(
    text('With `protection`: the time on the answering node, against which backups have their age'),
  ),
  mayBeStale,
})
export type ProjectList = Static<typeof ProjectList>

/** The status fields that the API returns both for a whole project and for each of its service groups. */
const RecordDetail = Type.Object({
  summary: ProjectSummary,
  copies: Type.Array(
    Type.Object({
      node: Type.String(),
      group: Type.Optional(text('The label of its group')),
      number: Type.Optional(integer('In a group, its containers are called SERVICE-NUMBER')),
      role: Type.Enum(['copy', 'spare', 'leaving'], {
        description: 'A spare only keeps files and images ready',
      }),
      state: Type.Enum(['working', 'ready', 'sick', 'failed', 'no-data', 'unreachable']),
      text: Type.String(),
      version: nullable(integer('What it should run')),
      running: nullable(Type.Integer()),
      beside: nullable(Type.Object({ version: Type.Integer(), percent: Type.Number() })),
      isGuarded: Type.Boolean(),
      downMs: nullable(
        Type.Number({ description: 'How long its last update left a service without a container' }),
      ),
      since: nullable(Time),
      service: Type.Optional(text('The service that `text` blames')),
      isPassing: Type.Optional(flag('Every host has this status briefly during a change')),
      awaited: Type.Optional(texts('The services whose new containers are slow to get healthy')),
      pending: Type.Optional(
        texts('In a project with many services: those that its update has not finished'),
      ),
      troubled: Type.Optional(
        Type.Array(text('An awaited service that has crashed, is unhealthy, or is near its time limit')),
      ),
    }),
  ),
  leftOut: Type.Optional(Type.Array(text('With a copy on all hosts: a host that has none, and why'))),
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
      canary: Type.Optional(
        object('While a canary with steps is being judged', {
          percent: integer('Its share of the requests now'),
          text: text('Its step, with its figures or what it waits for'),
          isStalled: flag('It has been unable to advance for 15 minutes'),
        }),
      ),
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
        Type.Enum(Object.keys(POOL_MOVES) as [PoolMoveKind], {
          description: 'What it does with the pool of a project that has a standby',
        }),
      ),
      snapshot: Type.Optional(SnapshotId),
      backup: Type.Optional(text('The id of the backup that it restores')),
      undoes: Type.Optional(
        Type.Union([Type.Integer(), Type.String()], {
          description: 'It goes back to what ran before this move or version, whose start has failed',
        }),
      ),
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
      schedule: Type.Optional(text('The cron expression of a scheduled job')),
    }),
  ),
  data: Type.Array(
    Type.Object({
      key: Type.String(),
      scope: Type.Enum(['local', 'shared', 'disposable', 'excluded']),
      isUnshipped: Type.Optional(flag('A read-only folder that is data, since it is or was excluded')),
      isIncluded: Type.Optional(flag('An absolute path or an external volume whose data are in the pool')),
      services: Names,
      places: Type.Array(
        Type.Object({
          node: Type.String(),
          place: text('A volume or a path'),
          sharedWith: Type.Optional(texts('The other projects that mount it')),
        }),
      ),
    }),
  ),
  standby: Type.Optional(StandbyDetail),
  backups: Type.Optional(BackupStatus),
  isOnProbation: Type.Optional(flag('The update has just ended, and a crash can still roll it back')),
  outcomes: list(
    'Oldest first',
    Type.Object({
      of: Type.Union([Type.Integer(), Type.String()], { description: 'A version, or the id of a move' }),
      result: Type.Enum(['done', 'failed', 'given-up']),
      text: Type.String(),
      code: Type.Optional(
        text(
          'Why a rollout was aborted: failure, crash-loop, unanswered, image-refused, admission-failed, cancelled, superseded or interrupted',
        ),
      ),
      node: Type.Optional(text('The host on which the rollout has failed')),
      service: Type.Optional(text('The service that has failed there')),
      reason: Type.Optional(text('The part of `text` that says why it was aborted')),
      aftermath: Type.Optional(text('The part of `text` that says what runs now')),
      at: Time,
    }),
  ),
})
export type RecordDetail = Static<typeof RecordDetail>

const GroupDetail = Type.Object({
  label: text('The service after which users call it'),
  ...RecordDetail.properties,
})
export type GroupDetail = Static<typeof GroupDetail>

const ServiceMap = object('Of a split project: what runs where, and what depends on what', {
  hosts: Names,
  services: list(
    'Each comes before those that it depends on',
    Type.Object({
      name: Type.String(),
      isJob: Type.Boolean(),
      group: text('The label of its group'),
      places: Type.Array(
        Type.Object({
          node: Type.String(),
          name: text('Of the copy, or "standby"'),
          isStandby: Type.Boolean(),
          state: Type.String(),
        }),
      ),
      needs: Type.Array(
        Type.Object({
          on: text('A service in its depends_on'),
          text: text('Such as "db healthy"'),
          isUnmet: flag('It is in another group, where no living host meets the condition'),
        }),
      ),
    }),
  ),
})
export type ServiceMap = Static<typeof ServiceMap>

export const ProjectDetail = Type.Object({
  ...RecordDetail.properties,
  domains: Type.Optional(
    list(
      'Those of `deploy --domain`',
      Type.Object({ ...DOMAIN, middlewares: Type.Optional(Type.Array(Type.String())) }),
    ),
  ),
  ports: Type.Optional(Type.Array(PortDetail)),
  urls: texts('Where visitors find it, by its routes'),
  release: Type.Optional(
    object('Where it is being handed to plain Compose', { node: Type.String(), folder: Type.String() }),
  ),
  routeCheck: Type.Optional(
    Type.Object(
      {
        version: Type.Integer(),
        state: Type.Enum(['checking', 'held', 'failed'], {
          description: 'held: something else keeps the routes from answering. failed: the verdict was given',
        }),
        text: text('What a URL answers, or what the check waits for; empty in its first seconds'),
      },
      {
        description: 'Present from the end of an update until the URLs that answered before it answer again',
      },
    ),
  ),
  autoUpdate: Type.Optional(AutoUpdateDetail),
  nextDeploy: Type.Optional(NextDeploy),
  keptItems: Type.Optional(
    list(
      'In a dry run of `restore`: the data that the snapshot lacks, which keep their present contents',
      text('Such as `volume:data`'),
    ),
  ),
  home: Type.Optional(text('What `~` means in its files; only if the query asks for it')),
  follows: Type.Optional(
    Type.Object({
      source: Type.String(),
      path: text('Within the source'),
      build: Type.Optional(
        object('Each revision is built', { on: Type.Optional(text('The host that builds')) }),
      ),
      state: Type.Enum(['current', 'deploying', 'waiting', 'refused', 'failed', 'held']),
      text: text('What has become of the current revision, in one line'),
      refusals: Type.Array(text('With file and line')),
    }),
  ),
  mounts: Type.Optional(Type.Array(Type.Object({ volume: Type.String(), source: Type.String() }))),
  history: list(
    'Oldest first',
    Type.Object({
      number: Type.Integer(),
      at: Time,
      by: Type.String(),
      cause: Type.String(),
      isForSecrets: Type.Optional(flag('A changed secret has caused this version')),
      isCurrent: Type.Boolean(),
      hasFailed: Type.Optional(
        flag('Its update has failed. It is still current if it could not be rolled back'),
      ),
      images: Type.Record(Type.String(), Type.String(), { description: 'What each name was pinned to' }),
      secrets: Names,
      domains: Type.Optional(texts('Those of the setting `domains`, if it has any')),
    }),
  ),
  groups: Type.Optional(
    list(
      'Of a split project, the main group first. Above, placement, move, standby and backups are those of the main group, and the rest covers all',
      GroupDetail,
    ),
  ),
  serviceMap: Type.Optional(ServiceMap),
  right: CallerRight,
  needsRoot: Type.Optional(
    list('On request, if the right is operate: what it does not cover at present', ProjectAction),
  ),
  mayBeStale,
})
export type ProjectDetail = Static<typeof ProjectDetail>

export const BackupRestoreAnswer = Type.Object({
  project: ProjectDetail,
  backup: BackupEntry,
  others: list(
    'The backups of further groups. `backup` of a request takes all ids, with commas between them',
    BackupEntry,
  ),
  notes: Type.Array(text('What to know before agreeing')),
})
export type BackupRestoreAnswer = Static<typeof BackupRestoreAnswer>

export const ProjectRollbackRequest = closed({
  to: Type.Optional(VersionNumber),
  withData: Type.Optional(
    flag('Also restore the data from just before the deploy that replaced that version'),
  ),
  snapshot: Type.Optional(text('With withData: refuse unless this is the snapshot, as a dry run has said')),
  acceptLosses: Type.Optional(
    flag('Go on even if a service no longer sees some of its data. Without it, that is 422 PRJ_LOSSES'),
  ),
  dryRun: DryRun,
})
export type ProjectRollbackRequest = Static<typeof ProjectRollbackRequest>

export const ScaleRequest = closed({ copies: PLACEMENT.copies, cpu: Type.Optional(PLACEMENT.cpu) })
export type ScaleRequest = Static<typeof ScaleRequest>

export const MoveRequest = closed({
  to: Type.String(),
  from: Type.Optional(text('Needed if there are several copies')),
  empty: Type.Optional(flag('Begin there without the data, which are lost or missing')),
  acceptLoss: Type.Optional(
    flag('Move it even if ACLs, extended attributes or unreadable files cannot be copied'),
  ),
  rejoin: Type.Optional(
    flag('Give up its copy of the data that it has shared with a project on that host, and share again'),
  ),
  existing: Type.Optional(
    flag('Copy nothing, and go on with the data that it has, such as a restored backup'),
  ),
})
export type MoveRequest = Static<typeof MoveRequest>

export const NoBody = Type.Object({}, { additionalProperties: false })
/** The summary and the request schema of each API command that changes a project, by the verb that ends its URL. */
export const CHANGES = {
  rollback: ['End a rollout, or deploy an earlier version with the present secrets.', ProjectRollbackRequest],
  takeover: ['Have the standby take over with the copy that it has.', TakeoverRequest],
  restore: ['Restore a snapshot of the data, and keep the present data as another.', DataRestoreRequest],
  promote: ['Give all requests to the version that waits, and remove the old one.', NoBody],
  scale: ['Change the number of copies.', ScaleRequest],
  move: ['Move a copy to another host, with its local data.', MoveRequest],
  stop: ['Stop all copies, and keep their data.', NoBody],
  start: ['Start a stopped project, or have copies that have failed try again.', NoBody],
} as const
export type ChangeVerb = keyof typeof CHANGES
export type ChangeBodies = { [Each in ChangeVerb]: Static<(typeof CHANGES)[Each][1]> }
