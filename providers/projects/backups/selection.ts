/* Pure functions that choose the files of a backup. Paths and patterns are relative to its root. */

import { posix } from 'node:path'
import { serviceOf } from '../data/changes.ts'
import { splitKey } from '../data/places.ts'
import { pathInPool } from '../data/standby/layout.ts'
import type { Home } from '../project.ts'
import { refused } from '../schedule/placement-change.ts'
import { foldersAbove } from '../spec/bounds.ts'
import { pathBelow, tidy } from '../spec/mounts.ts'
import type { ProjectShape } from '../version.ts'
import { type BackupItem, outermost } from './manifest.ts'
import type { BackupPolicy, DatabaseDump } from './policy.ts'

export interface BackupSelection {
  readonly items: readonly Omit<BackupItem, 'isFile'>[]
  /** The folders for whose contents a dump stands. */
  readonly dumpedFolders: readonly string[]
  readonly dumpedFiles: readonly string[]
  /** All that restic leaves out. */
  readonly excludes: readonly string[]
}

interface DataUse {
  readonly service: string
  readonly target: string
  readonly path: string
}

/** Where the images of databases keep their data, the surest sign first. Their other mounts, such as configuration and keys, are saved as files. */
const DATABASE_TARGETS = [
  /^\/((var\/lib|bitnami)\/(postgresql|pgsql|mysql|mariadb)|pgdata)(\/|$)/,
  /^\/(var\/lib|bitnami|data)(\/|$)/,
]

/** The paths at which the images of PostgreSQL, MariaDB, MySQL and MongoDB keep nothing but what their dumps have. */
const ONLY_DATABASES =
  /^\/((var\/lib|bitnami)\/(postgresql|pgsql|mysql|mariadb)(\/|$)|pgdata(\/|$)|data\/(config)?db$)/
const NO_DATABASE = /^\/(etc|run|var\/(log|run)|docker-entrypoint[^/]*)(\/|$)/

/** Returns a dump that is being set up, with the mounts for which it stands. @throws ProjectError `PRJ_REFUSED` if there are none */
export function withMounts(dump: DatabaseDump, shape: ProjectShape, keys: readonly string[]): DatabaseDump {
  if (dump.files.length > 0) return dump
  return { ...dump, mounts: likelyMountsOf(dump.service, usesOf(shape, keys)).map(({ target }) => target) }
}

/** Returns the keys of the local data that a version has in a home. Only the home knows the `VOLUME`s of the images. */
export function localKeysOf({ data, services }: ProjectShape, home: Home | undefined): readonly string[] {
  const isOfImage = (key: string): boolean =>
    !data.some((item) => item.key === key) && services.some(({ name }) => name === serviceOf(key))
  const declared = data.flatMap(({ key, scope }) => (scope === 'local' ? key : []))
  return [...declared, ...Object.keys(home?.places ?? {}).filter(isOfImage)]
}

/** Applies exclusions and dumps to the local data with these keys. @throws ProjectError `PRJ_REFUSED` if a dump does not fit the version */
export function selectionOf(
  shape: ProjectShape,
  keys: readonly string[],
  { dumps, excludes }: Pick<BackupPolicy, 'dumps' | 'excludes'>,
): BackupSelection {
  const anchored = excludes.flatMap((pattern) => anchoredPattern(pattern, keys) ?? [])
  const anywhere = excludes.filter((pattern) => anchoredPattern(pattern, keys) === null)
  const isExcluded = (path: string): boolean =>
    [...foldersAbove(path), path].some((each) => anchored.some((pattern) => matches(pattern, each)))
  const items = keys.map((key) => ({ key, path: pathInPool(key), isExcluded: isExcluded(pathInPool(key)) }))
  const uses = usesOf(shape, keys)
  const dumpedFolders = dumps.flatMap((dump) => (dump.files.length === 0 ? foldersOf(dump, uses) : []))
  const dumpedFiles = dumps.flatMap(({ service, files }) =>
    files.map((file) => pathOfFile(service, file, uses)),
  )
  if ([...dumpedFolders, ...dumpedFiles].some(isExcluded))
    throw refused(
      'the files of a dumped database are left out anyway, and a restore needs their place; do not exclude them',
    )
  const within = outermost(items).flatMap(({ path }) =>
    ['.constellation-*', ...anywhere.map((pattern) => `**/${onlyStars(tidy(pattern))}`)].map(
      (rest) => `${literal(path)}/${rest}`,
    ),
  )
  // A dumped folder itself is saved, for its owner and mode.
  const dumped = [...dumpedFolders.map((path) => `${literal(path)}/*`), ...dumpedFiles.map(literal)]
  // A pattern without a slash would match anywhere. It names whole items, which restic never sees.
  const named = anchored.filter((pattern) => pattern.includes('/')).map(onlyStars)
  return { items, dumpedFolders, dumpedFiles, excludes: [...named, ...within, ...dumped] }
}

/** Refuses a pattern that names a place outside the data, such as a path in a container. @throws ProjectError `PRJ_REFUSED` */
export function requireExcludable(pattern: string, keys: readonly string[]): void {
  const names = anchoredPattern(pattern, keys)?.split('/')
  const isNear = (key: string): boolean =>
    names === undefined ||
    names.includes('**') ||
    pathInPool(key)
      .split('/')
      .every((name, at) => matches(names[at] ?? '*', name))
  if (/\p{Cc}/u.test(pattern) || pattern.trim() === '' || !keys.some(isNear))
    throw refused(
      `--exclude ${JSON.stringify(pattern)} names no data of the project; write VOLUME/PATH, ./FOLDER, a bound /PATH of the host, or a name such as '*.log'`,
    )
}

/** Returns the pattern for an exclusion that names one place; null for one that may match anywhere. */
function anchoredPattern(pattern: string, keys: readonly string[]): string | null {
  const path = tidy(pattern).replace(/\/\*\*$/, '/*')
  if (pattern.startsWith('/')) return pathInPool(`path:${path}`)
  if (/^\.\.?\//.test(pattern)) return pathInPool(`folder:${path}`)
  return keys.includes(`volume:${path.split('/')[0]}`) ? `volumes/${path}` : null
}

function matches(pattern: string, path: string): boolean {
  const parts = pattern
    .split('/')
    .map((name) => (name === '**' ? '(/.+)?' : `/${name.split('*').map(RegExp.escape).join('[^/]*')}`))
  return new RegExp(`^${parts.join('')}$`, 's').test(`/${path}`)
}

function onlyStars(pattern: string): string {
  return pattern.replace(/[\\?[]/g, '\\$&')
}

function literal(path: string): string {
  return onlyStars(path).replaceAll('*', '\\*')
}

function usesOf({ services }: ProjectShape, keys: readonly string[]): readonly DataUse[] {
  const mounted = services.flatMap(({ name: service, mounts = [] }) =>
    mounts.flatMap(({ key, target, subpath = '' }) =>
      key !== null && keys.includes(key) && serviceOf(key) === ''
        ? { service, target, path: posix.join(pathInPool(key), subpath) }
        : [],
    ),
  )
  const anonymous = keys
    .filter((key) => serviceOf(key) !== '')
    .map((key) => ({
      service: serviceOf(key),
      target: splitKey(splitKey(key).rest).rest,
      path: pathInPool(key),
    }))
  return [...mounted, ...anonymous]
}

function foldersOf({ service, mounts }: DatabaseDump, uses: readonly DataUse[]): readonly string[] {
  if (mounts === undefined) return certainMountsOf(service, uses).map(({ path }) => path)
  const folders = uses.filter(
    (use) => use.service === service && mounts.includes(use.target) && isOwn(use, uses),
  )
  if (folders.length > 0) return folders.map(({ path }) => path)
  throw refused(
    `no service "${service}" has a folder of its own at ${mounts.join(' or ')} any more, for which its dump stands; give --dump again, or use --stop`,
  )
}

function likelyMountsOf(service: string, uses: readonly DataUse[]): readonly DataUse[] {
  const mounts = uses.filter((use) => use.service === service)
  const sign = DATABASE_TARGETS.find((each) => mounts.some(({ target }) => each.test(target)))
  const folders = mounts.filter((use) => (mounts.length === 1 || sign?.test(use.target)) && isOwn(use, uses))
  if (folders.length > 0) return folders
  throw refused(
    `no service "${service}" has a folder of its own for a dump to stand for, such as one below /var/lib or /data; check the name, or use --stop`,
  )
}

/** Nobody has seen the mounts that were added after a dump was set up, so without a stored list only those that leave no doubt count. */
function certainMountsOf(service: string, uses: readonly DataUse[]): readonly DataUse[] {
  const candidates = uses.filter((use) => use.service === service && !NO_DATABASE.test(use.target))
  return likelyMountsOf(service, uses).filter(
    ({ target }) => candidates.length <= 1 || ONLY_DATABASES.test(target),
  )
}

function isOwn({ service, path }: DataUse, uses: readonly DataUse[]): boolean {
  return !uses.some((other) => other.service !== service && pathBelow(path, other.path) !== null)
}

function pathOfFile(service: string, file: string, uses: readonly DataUse[]): string {
  const [use] = uses
    .filter((each) => each.service === service && pathBelow(each.target, file) !== null)
    .sort((a, b) => b.target.length - a.target.length)
  const below = use && pathBelow(use.target, file)
  if (use && below) return posix.join(use.path, below)
  throw refused(
    `${JSON.stringify(file)} lies in no volume or folder of a service "${service}"; give the path as its container sees it, or use --stop`,
  )
}
