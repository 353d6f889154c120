import { useComputed } from '@preact/signals'
import type { VNode } from 'preact'
import type {
  CopyUse,
  NameReach,
  PortReach,
  ReachReport,
  ServiceReach,
} from '../../../../providers/reach/report.ts'
import { url } from '../data/api.ts'
import { useApp } from '../data/app.ts'
import { type Loaded, useLoad } from '../data/load.ts'
import { counted, joined, listed, type StatusLabel, worstFirst } from '../data/words.ts'
import { Await, Section, Table } from './layout.tsx'
import { Named, Prose, State } from './text.tsx'

const WAYS: Readonly<Record<PortReach['way'], StatusLabel>> = {
  direct: { tone: 'good', word: 'direct' },
  tunnel: { tone: 'good', word: 'tunnel' },
  none: { tone: 'off', word: 'no way' },
}

/** Connections and breakers change without an event, so it also reads at each beat. */
function useReach(path: string, restMs: number): Loaded<ReachReport> {
  const { live } = useApp()
  return useLoad<ReachReport>(path, {
    on: useComputed(() => [live.services.value, live.beats.value]),
    restMs,
  })
}

/** How the node of this page reaches each port of one service, and where its names lead. */
export function ServiceReachSections({ name }: { readonly name: string }): VNode {
  const loaded = useReach(url`api/v1/reach?service=${name}`, 1000)
  const service = loaded.data?.services.find((each) => each.name === name)
  const rows =
    service?.copies.flatMap((copy) => copy.ports.map((port, at) => ({ copy, port, isMain: at === 0 }))) ?? []
  return (
    <>
      <Section title="Reach">
        <Await loaded={loaded}>
          {() => (
            <Table kind="states" columns={['Host', 'Way', 'Port and reason']} rows={rows}>
              {({ copy, port, isMain }) => (
                <tr key={`${copy.node} ${copy.id} ${port.port} ${port.protocol}`}>
                  <th scope="row">
                    <Named kind="hosts" name={copy.node} />
                  </th>
                  <td>
                    <State of={standingOf(port, isMain ? copy.any : null)} />
                  </td>
                  <td>
                    {port.port > 0 && `${port.port}/${port.protocol}`}
                    {port.address !== null && ` at ${port.address}`}
                    {port.via !== null && ` via ${port.via}`}{' '}
                    <span class="quiet">
                      {port.port > 0 && '· '}
                      {copy.id}
                    </span>
                    <small>
                      <Prose text={port.problem ?? port.why} />
                    </small>
                    {isMain && copy.any !== null && <small>{loadText(copy.any)}</small>}
                  </td>
                </tr>
              )}
            </Table>
          )}
        </Await>
      </Section>
      {service !== undefined && service.names.length > 0 && (
        <Section title="One address">
          <Names names={service.names} />
        </Section>
      )}
    </>
  )
}

function standingOf({ way, problem }: PortReach, any: CopyUse | null): StatusLabel {
  if (problem !== null) return { ...WAYS[way], tone: 'bad' }
  return any?.failure ? { ...WAYS[way], tone: 'warn' } : WAYS[way]
}

function loadText({ tags, problem, connections, breaker, failure }: CopyUse): string {
  const trouble =
    problem === null ? failure && `breaker ${breaker}: ${failure}` : `gets no new connection: ${problem}`
  return joined([tags.join(', '), counted(connections, 'connection'), trouble])
}

function Names({ names }: { readonly names: readonly NameReach[] }): VNode {
  return (
    <Table kind="named" columns={['Name', 'Address and copies']} rows={names}>
      {({ name, address, port, copies, connections, problem }) => (
        <tr key={name}>
          <th scope="row">{name}</th>
          <td>
            {address !== null && `${address}:${port} `}
            <span class="quiet">
              · {counted(copies, 'copy', 'copies')} · {counted(connections, 'connection')}
            </span>
            {problem !== null && (
              <small>
                <Prose text={problem} />
              </small>
            )}
          </td>
        </tr>
      )}
    </Table>
  )
}

/** Those of the services in `shown` that are not simply reached directly. Nothing if there are none. */
export function IndirectServices({
  shown,
}: {
  readonly shown: readonly { readonly name: string }[]
}): VNode | null {
  const { data } = useReach('api/v1/reach', 5000)
  const names = new Set(shown.map(({ name }) => name))
  const rows = (data?.services ?? [])
    .filter(({ name }) => names.has(name))
    .flatMap(summaryOf)
    .sort(worstFirst)
  if (rows.length === 0) return null
  return (
    <Section title="Reach" note="other services are reached directly, or have no port">
      <Table kind="states" columns={['Service', 'Way', 'Reason']} rows={rows} first={20}>
        {(row) => (
          <tr key={row.name}>
            <th scope="row">
              <Named kind="services" name={row.name} />
            </th>
            <td>
              <State of={row} />
            </td>
            <td>
              <Prose text={row.text} />
              {row.any !== undefined && (
                <small>
                  {row.any.name}:{row.any.port}
                  {row.any.problem !== null && <Prose text={` · ${row.any.problem}`} />}
                </small>
              )}
            </td>
          </tr>
        )}
      </Table>
    </Section>
  )
}

/** A copy counts by its main port and its tunnels, because many images declare ports that nobody is meant to reach. */
function summaryOf({ name, copies, names: [any] }: ServiceReach) {
  const ports = copies.flatMap(({ node, ports }) =>
    ports
      .filter(({ port, way }, at) => port > 0 && (at === 0 || way === 'tunnel'))
      .map((port) => ({ ...port, node })),
  )
  const worst =
    ports.find(({ way, problem }) => way === 'tunnel' && problem !== null) ??
    ports.find(({ way }) => way === 'none') ??
    ports.find(({ way }) => way === 'tunnel') ??
    (any && ports[0])
  if (worst === undefined) return []
  const reason = worst.problem ?? worst.why
  const alike = ports.filter(({ problem, why }) => (problem ?? why) === reason)
  const text = `on ${listed([...new Set(alike.map(({ node }) => node))])}: ${reason}`
  const isBad = (worst.problem ?? any?.problem ?? null) !== null
  return [{ name, ...WAYS[worst.way], ...(isBad && { tone: 'bad' as const }), text, any }]
}
