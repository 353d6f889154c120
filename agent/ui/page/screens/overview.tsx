import type { VNode } from 'preact'
import { useApp } from '../data/app.ts'
import { type HostRow, judgeHosts } from '../data/hosts.ts'
import type { Loaded } from '../data/load.ts'
import { type ListedProjects, useProjectList } from '../data/project-list.ts'
import { useMaySee } from '../data/rights.ts'
import { type ServiceRow, shownName } from '../data/services.ts'
import { useOutages } from '../data/timeline.ts'
import { verdictOf } from '../data/verdict.ts'
import { joined, needsLook, tally } from '../data/words.ts'
import { Findings } from '../parts/findings.tsx'
import { Fixes } from '../parts/fixes.tsx'
import { HostTable } from '../parts/host-table.tsx'
import { Await, Section } from '../parts/layout.tsx'
import { ProjectMap } from '../parts/map/map.tsx'
import { WhatMoved } from '../parts/moments.tsx'
import { NewProject } from '../parts/projects/new-project.tsx'
import { ServiceTable } from '../parts/service-table.tsx'
import { Prose } from '../parts/text.tsx'

const ROWS = 8

/** `waiting` stands in until the stream has told of the cluster. The projects are read meanwhile. */
type Props = { readonly waiting: VNode }

/** The verdict, and the map of the projects. A cluster that runs no projects has its hosts and services in place of the map. */
export function OverviewScreen({ waiting }: Props): VNode {
  return useMaySee('projects') ? <WithProjects waiting={waiting} /> : <Overview waiting={waiting} />
}

function WithProjects({ waiting }: Props): VNode {
  const loaded = useProjectList()
  const isUnused = loaded.data?.rows.length === 0 && loaded.data.hosts.length === 0
  return <Overview waiting={waiting} projects={isUnused ? undefined : loaded} />
}

function Overview({
  waiting,
  projects,
}: Props & { readonly projects?: Loaded<ListedProjects> | undefined }): VNode {
  const { rows, live } = useApp()
  const cluster = live.cluster.value
  if (cluster === null) return waiting
  const hosts = judgeHosts(cluster)
  const { headline, detail, remedy, finding, raftProblem, others } = verdictOf(
    cluster,
    hosts,
    rows.value,
    projects?.data?.rows.length,
  )
  // Beside projects, hosts and services appear only while they need a look.
  const shownHosts = projects ? hosts.filter(needsLook) : hosts
  const hasNoProject = projects === undefined || projects.data?.rows.length === 0
  const services = hasNoProject ? rows.value : rows.value.filter(addsToMap)
  return (
    <>
      <div class="head overview">
        <div>
          <h1 aria-live="polite">{live.lost.value === null ? headline : `Last known: ${headline}`}</h1>
          {detail && (
            <p>
              <Prose text={detail} />
            </p>
          )}
          {remedy && (
            <p>
              <Prose text={remedy} />
            </p>
          )}
          <Fixes of={finding} />
          {raftProblem && (
            <p>
              <Prose text={raftProblem} />
            </p>
          )}
        </div>
        {projects?.data && <NewProject />}
      </div>
      {projects && <Await loaded={projects}>{(list) => <ProjectMap list={list} />}</Await>}
      {(!projects || shownHosts.length > 0) && <Hosts all={hosts} shown={shownHosts} />}
      {(!projects || services.length > 0) && (
        <Section title="Services" note={tally(services)}>
          <ServiceTable rows={services} first={ROWS} nameOf={shownName} />
        </Section>
      )}
      <Findings title="Other findings" findings={others} />
      <WhatMoved />
    </>
  )
}

/** The map already says what the loss of a host has done to a project, whose service still counts the instance there. */
function addsToMap(row: ServiceRow): boolean {
  return (
    needsLook(row) &&
    (row.project === undefined || row.finding !== undefined || row.culprit?.state !== 'silent')
  )
}

function Hosts({
  all,
  shown,
}: {
  readonly all: readonly HostRow[]
  readonly shown: readonly HostRow[]
}): VNode {
  const outages = useOutages()
  const voters = all.filter(({ role }) => role === 'leader' || role === 'voter')
  const votes = `${voters.filter(({ status }) => status === 'alive').length} of ${voters.length} voters answer`
  const { plain = [], notable = [] } = Object.groupBy(shown, ({ tone, duties }) =>
    tone === 'good' && duties === '' ? 'plain' : 'notable',
  )
  return (
    <Section
      title="Hosts"
      note={
        <>
          {joined([(all.length > ROWS || voters.length < 2) && tally(all), voters.length > 1 && votes])}
          <span class="wide"> · last 24 hours</span>
        </>
      }
    >
      <HostTable rows={[...notable, ...plain]} outages={outages} first={ROWS} />
    </Section>
  )
}
