import { originForm } from './raw-path.ts'

/** How a part of the interface speaks: `consul` = plain-text errors, `api` = JSON errors, `ops` = plain text for tools. */
export type Dialect = 'consul' | 'api' | 'ops'

/** The dialect of a request target or route. */
export function dialectOf(target: string): Dialect {
  const url = originForm(target)
  if (url === '/v1' || url.startsWith('/v1/') || url.startsWith('/v1?')) return 'consul'
  return url.startsWith('/api/') || url === '/api' ? 'api' : 'ops'
}
