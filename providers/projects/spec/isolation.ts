import type { ProjectShape } from '../version.ts'

/**
 * Returns the shape of a project that runs beside its original: it has no ports or routes, and all its data are its own.
 * `runner/plan/isolated-model.ts` makes the containers match it.
 */
export function isolated(
  shape: ProjectShape,
  isolation: NonNullable<ProjectShape['isolation']>,
): ProjectShape {
  return {
    ...shape,
    isolation,
    services: shape.services.map((service) => ({ ...service, ports: [], isRouted: false })),
    data: shape.data.map((item) => ({
      ...item,
      scope: 'local',
      ...(item.volume && { volume: { name: null, isExternal: false, hasDriver: false } }),
    })),
  }
}
