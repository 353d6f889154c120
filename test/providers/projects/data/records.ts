import type { Project } from '../../../../providers/projects/model/project.ts'
import type { ProjectShape, Version } from '../../../../providers/projects/model/version.ts'
import { analyse } from '../../../../providers/projects/spec/analyse.ts'
import { bundleOf } from '../spec/sources.ts'

/** What a service mounts, or that and its image. */
type Service = readonly string[] | { readonly image: string; readonly volumes?: readonly string[] }

/** The shape of a Compose file with these services. Named volumes need no definition. */
export async function shapeOf(
  services: Readonly<Record<string, Service>>,
  rest: { volumes?: object; 'x-constellation'?: object } = {},
): Promise<ProjectShape> {
  const full = Object.entries(services).map(
    ([name, service]) =>
      [name, 'image' in service ? service : { image: 'localhost/bb:1', volumes: service }] as const,
  )
  const named = full.flatMap(([, { volumes = [] }]) =>
    volumes.flatMap((line) => /^\w+(?=:)/.exec(line) ?? []),
  )
  const volumes = { ...Object.fromEntries(named.map((name) => [name, {}])), ...rest.volumes }
  const file = JSON.stringify({ ...rest, services: Object.fromEntries(full), volumes })
  const { shape, refusals } = await analyse(bundleOf(file), 'shop')
  if (refusals.length > 0) throw new Error(JSON.stringify(refusals))
  return shape
}

export function versionOf(shape: ProjectShape, number = 1): Version {
  return {
    number,
    bundle: 'b',
    shape,
    images: {},
    secrets: {},
    at: '2026-01-01T00:00:00.000Z',
    by: '',
    cause: 'deploy',
  }
}

/** A project at its first deploy. */
export function projectOf(name: string, shape: ProjectShape, fields: Partial<Project> = {}): Project {
  return {
    name,
    wanted: 'running',
    placement: {
      on: { kind: 'any' },
      copies: { min: 1, max: 1 },
      cpu: null,
      isOnce: false,
      failsBack: false,
    },
    versions: [versionOf(shape)],
    current: null,
    healthyWithinMs: 60_000,
    ...{ assignments: [], homes: [], outcomes: [], rollout: null, move: null },
    ...fields,
  }
}
