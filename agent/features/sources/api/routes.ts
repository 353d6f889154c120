import type { Routes } from '../../../http/route-table.ts'
import { addChangeRoutes } from './change-routes.ts'
import type { SourceRoutesContext } from './context.ts'
import { addFetchRoute } from './fetch-route.ts'
import { addReadRoutes } from './read-routes.ts'

/** The routes that show and manage sources. Those that carry their files are apart. */
export function addSourceRoutes(routes: Routes, context: SourceRoutesContext): void {
  addReadRoutes(routes, context)
  addChangeRoutes(routes, context)
  addFetchRoute(routes, context)
}
