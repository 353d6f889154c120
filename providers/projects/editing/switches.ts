/*
 * Sets the domains, the standby, confirmed writes and the backup targets in Compose files. A value may come from several files and from
 * anchors, so each edit is checked by reading all files again: the setting must have the wanted value, and nothing else may have changed.
 */

import { isDeepStrictEqual } from 'node:util'
import { fieldsOf } from '../../../runtime/json.ts'
import type { Tree } from '../../compose/tree.ts'
import { parseTarget } from '../../restic/target.ts'
import { refused } from '../model/errors.ts'
import { DEPLOY_SETTINGS, TARGET_SETTINGS } from '../spec/settings/table.ts'
import { commentOut, depthOf, flowText, ListEditor, setValue } from './yaml-text.ts'

/** The settings that have a switch, as the files write them: a variable is not replaced by its value. */
export interface SwitchValues {
  domains: string[]
  standby: boolean | string
  confirmWrites: boolean | string
  /** The `to` of each backup target. */
  backups: string[]
}

/** The texts of a project's Compose files by their paths. The last one is merged over all others. */
export type ComposeTexts = ReadonlyMap<string, string>

/** The key `x-constellation` as JSON. */
type OwnKey = Readonly<Record<string, unknown>>

/** The files in which switches are set. */
export interface SwitchedFiles {
  readonly texts: ComposeTexts
  /** Returns what these texts say after merging; null if they cannot be parsed. */
  readonly merge: (texts: ComposeTexts) => Promise<Tree | null>
  /** The settings in force. They count if the files lack `x-constellation.deploy`, because flags have set them then. */
  readonly inForce: OwnKey
}

const OWN = 'x-constellation'
const DEPLOY = [OWN, 'deploy']
const KEYS = {
  domains: DEPLOY_SETTINGS.domains.key,
  standby: DEPLOY_SETTINGS.standby.key,
  confirmWrites: DEPLOY_SETTINGS.confirmWrites.key,
  backups: 'backup',
} as const
/** The settings that a deploy refuses once their switch is off. `middlewares` is not among them, so that no later domain lacks its login. */
const DEPENDENT: Readonly<Record<keyof SwitchValues, readonly string[]>> = {
  domains: [DEPLOY_SETTINGS.unpublish.key],
  standby: [
    DEPLOY_SETTINGS.takeover.key,
    DEPLOY_SETTINGS.standbyInclude.key,
    DEPLOY_SETTINGS.standbyExclude.key,
  ],
  confirmWrites: [],
  backups: [],
}
const TO = TARGET_SETTINGS.to.key
const BY_HAND = 'change it in the file'

/** Returns the values of the switches. @param root the merged Compose files; null for the values in force */
export function switchesOf(root: Tree | null, inForce: OwnKey): SwitchValues {
  const own = settingsIn(root) ? ownKeyIn(root) : inForce
  const values = valuesOf(fieldsOf(own.deploy))
  return { ...values, standby: values.standby || servicesWithStandby(own).length > 0 }
}

/** The protection that is in force although some files lack it, as after a rollback to older files or `projects backup`. */
export interface Unwritten {
  readonly standby: boolean
  readonly confirmWrites: boolean
  readonly backups: readonly string[]
}

/** Returns the protection in force that each of these merged files lacks. A line with a variable may stand for any value. */
export function unwrittenIn(roots: readonly Tree[], inForce: OwnKey): Unwritten {
  const [now, files] = [switchesOf(null, inForce), roots.map((root) => switchesOf(root, inForce))]
  const lacks = (field: 'standby' | 'confirmWrites'): boolean =>
    now[field] !== false && files.every((each) => each[field] === false)
  const written = files.flatMap(({ backups }) => backups)
  return {
    standby: lacks('standby'),
    confirmWrites: lacks('confirmWrites'),
    backups: now.backups.filter(
      (to) => !written.some((each) => each.includes('$') || addressOf(each) === to),
    ),
  }
}

/**
 * Adds lines for a standby, confirmed writes or backups that are in force but are not written in the edited Compose files, as after a rollback
 * to older files. A deploy of those files would otherwise turn them off, although the user has deleted no line.
 * @param before the merged files before the edit
 * @throws ProjectError `PRJ_REFUSED`
 */
export async function keepProtection(files: SwitchedFiles, before: Tree): Promise<ComposeTexts> {
  const { inForce } = files
  const root = await files.merge(files.texts)
  if (root === null) return files.texts
  const { standby, confirmWrites, backups } = unwrittenIn([before, root], inForce)
  // An edit that deletes the line of the standby ends the confirmed writes with it.
  const keepsConfirming = confirmWrites && (standby || switchesOf(root, inForce).standby !== false)
  const keys = [
    ...(standby ? [KEYS.standby, ...DEPENDENT.standby] : []),
    ...(keepsConfirming ? [KEYS.confirmWrites] : []),
  ]
  const kept = (settings: unknown): OwnKey =>
    Object.fromEntries(Object.entries(fieldsOf(settings)).filter(([key]) => keys.includes(key)))
  const services = Object.entries(fieldsOf(inForce.services)).map(([name, own]) => [name, kept(own)])
  const texts = withSettings(files.texts, {
    deploy: kept(inForce.deploy),
    services: Object.fromEntries(services),
  })
  if (backups.length === 0) return texts
  return setSwitch({ ...files, texts }, 'backups', [...switchesOf(root, inForce).backups, ...backups])
}

/**
 * Returns the Compose files with the wanted values. In a project of flags it first writes down the settings in force, since the new key
 * would otherwise take them back.
 * @throws ProjectError `PRJ_REFUSED`
 */
export async function setSwitches(files: SwitchedFiles, asked: Partial<SwitchValues>): Promise<ComposeTexts> {
  const root = await files.merge(files.texts)
  if (root === null)
    throw refused('a switch cannot be set while the files have an error', 'correct that first')
  const present = switchesOf(root, files.inForce)
  const wanted = completed(asked, present)
  const changed = (Object.keys(KEYS) as (keyof SwitchValues)[]).filter(
    (field) => !isSame(present[field], wanted[field]),
  )
  if (changed.length === 0) return files.texts
  let texts = settingsIn(root) ? files.texts : withSettings(files.texts, files.inForce)
  for (const field of changed) texts = await setSwitch({ ...files, texts }, field, wanted[field])
  return texts
}

/** Adds what the asked values imply: confirmed writes need a standby, and a standby that is on stays on its host. */
function completed(asked: Partial<SwitchValues>, present: SwitchValues): SwitchValues {
  const wanted = { ...present, ...asked }
  if (asked.standby === undefined && asked.confirmWrites === true) wanted.standby = true
  if (asked.standby === false && asked.confirmWrites === undefined) wanted.confirmWrites = false
  const isOnHost = typeof present.standby === 'string' && !present.standby.includes('$')
  return wanted.standby === true && isOnHost ? { ...wanted, standby: present.standby } : wanted
}

function withSettings(texts: ComposeTexts, { deploy, services }: OwnKey): ComposeTexts {
  const lines = [
    ...Object.entries(fieldsOf(deploy)).map(([key, value]) => [[...DEPLOY, key], value] as const),
    ...Object.entries(fieldsOf(services)).flatMap(([service, own]) =>
      Object.entries(fieldsOf(own)).map(([key, value]) => [[OWN, 'services', service, key], value] as const),
    ),
  ]
  return lines.reduce((all, [keys, value]) => {
    const path = holderOf(all, keys)
    return edited(all, path, (text) => setValue(text, keys, flowText(value)))
  }, texts)
}

async function setSwitch(
  { texts, merge, inForce }: SwitchedFiles,
  field: keyof SwitchValues,
  value: SwitchValues[keyof SwitchValues],
): Promise<ComposeTexts> {
  const keys = [...DEPLOY, KEYS[field]]
  const before = await merge(texts)
  const settings = settingsIn(before) ?? {}
  // An entry that stays keeps its other keys, such as the schedule of a backup target.
  const [written, stored] = [listOf(settings.backup), listOf(fieldsOf(inForce.deploy).backup)]
  const entryOf = (to: string): unknown =>
    [...written, ...stored].find((each) => targetOf(each) === to) ?? { to }
  const entries = field === 'backups' ? (value as string[]).map(entryOf) : null
  const whole = flowText(entries ?? value)
  const attempts = [
    // A single item is added with its `to` alone, which would lose the schedule and the secret of a target in force.
    ...(Array.isArray(value) && !entries?.some((each) => stored.includes(each))
      ? [() => withItems(texts, field, valuesOf(settings)[field] as string[], value)]
      : []),
    () => edited(texts, holderOf(texts, keys), (text) => setValue(text, keys, whole)),
    () => edited(texts, [...texts.keys()].at(-1), (text) => setValue(text, keys, `!override ${whole}`)),
  ]
  for (const attempt of attempts) {
    const candidate =
      isSame(value, []) || value === false ? withoutDependents(attempt(), field, before) : attempt()
    const after = await merge(candidate)
    const isSet = after !== null && isSame(switchesOf(after, {})[field], value) && settingsIn(after)
    if (isSet && isDeepStrictEqual(restOf(before, field), restOf(after, field))) return candidate
  }
  throw refused(
    `"${KEYS[field]}" cannot be set without changing other lines, as when they share an anchor`,
    BY_HAND,
  )
}

/** Adds and removes single items of a list, each in the file that has it. An item that takes the place of another keeps its line. */
function withItems(
  texts: ComposeTexts,
  field: keyof SwitchValues,
  present: readonly string[],
  wanted: readonly string[],
): ComposeTexts {
  const keys = [...DEPLOY, KEYS[field]]
  const list = new ListEditor(keys, field === 'backups' ? TO : undefined)
  const added = wanted.filter((name) => !present.includes(name))
  let result = texts
  for (const name of present.filter((each) => !wanted.includes(each))) {
    // Keys such as `secret` and `host_key` belong to their target, so only a target of the same kind takes its place.
    const successor = kindOf(added[0] ?? '') === kindOf(name) ? added.shift() : undefined
    for (const path of texts.keys())
      result = edited(result, path, (text) =>
        successor === undefined ? list.remove(text, name) : list.rename(text, name, successor),
      )
  }
  for (const name of added) result = edited(result, holderOf(result, keys), (text) => list.add(text, name))
  return result
}

/** Takes back the lines that only make sense while a switch is on. That includes the standbys of single services. */
function withoutDependents(texts: ComposeTexts, field: keyof SwitchValues, root: Tree | null): ComposeTexts {
  const lines = DEPENDENT[field].map((key) => [...DEPLOY, key])
  let result: ComposeTexts = new Map([...texts].map(([path, text]) => [path, lines.reduce(commentOut, text)]))
  for (const service of field === 'standby' ? servicesWithStandby(ownKeyIn(root)) : []) {
    const keys = [OWN, 'services', service, KEYS.standby]
    result = edited(result, holderOf(result, keys), (text) => setValue(text, keys, 'false'))
  }
  return result
}

function servicesWithStandby({ services }: OwnKey): readonly string[] {
  return Object.entries(fieldsOf(services)).flatMap(([name, own]) =>
    valuesOf(fieldsOf(own)).standby ? name : [],
  )
}

/** Returns a backup target as the cluster spells it. One that is invalid stays as it is, and the plan refuses it. */
export function addressOf(to: string): string {
  try {
    return parseTarget(to).address
  } catch {
    return to
  }
}

function kindOf(name: string): string {
  return /^(s3|sftp):/.test(name) ? name : ''
}

/** Returns the last file that has most of the keys. */
function holderOf(texts: ComposeTexts, keys: readonly string[]): string | undefined {
  const depths = [...texts].map(([path, text]) => [path, depthOf(text, keys)] as const)
  const deepest = Math.max(...depths.map(([, depth]) => depth))
  return depths.findLast(([, depth]) => depth === deepest)?.[0]
}

function edited(texts: ComposeTexts, path = '', change: (text: string) => string): ComposeTexts {
  return new Map(texts).set(path, change(texts.get(path) ?? ''))
}

function ownKeyIn(root: Tree | null): OwnKey {
  return fieldsOf(fieldsOf(root && written(root))[OWN])
}

function settingsIn(root: Tree | null): OwnKey | undefined {
  const own = ownKeyIn(root)
  return 'deploy' in own ? fieldsOf(own.deploy) : undefined
}

/** Returns all that the files say, except the lines of one switch and the extensions that only hold anchors. */
function restOf(root: Tree | null, field: keyof SwitchValues): unknown {
  const ofSwitch = [KEYS[field], ...DEPENDENT[field]]
  const others = (settings: unknown) =>
    Object.entries(fieldsOf(settings)).filter(([key]) => !ofSwitch.includes(key))
  const { deploy, services, ...own } = ownKeyIn(root)
  return [
    Object.entries(fieldsOf(root && written(root))).filter(([name]) => !name.startsWith('x-')),
    own,
    Object.fromEntries(others(deploy)),
    Object.entries(fieldsOf(services)).map(([name, settings]) => [name, others(settings)]),
  ]
}

function written(tree: Tree): unknown {
  if (tree.kind === 'scalar') return tree.written ?? tree.typed ?? tree.value
  if (tree.kind === 'list') return tree.items.map(written)
  return Object.fromEntries([...tree.entries].map(([name, inner]) => [name, written(inner)]))
}

function valuesOf(settings: OwnKey): SwitchValues {
  const switchAt = (key: string): boolean | string => {
    const text = String(settings[key] ?? false)
    return /^(true|yes|on|any)$/i.test(text) || (!/^(false|no|off)$/i.test(text) && text)
  }
  return {
    domains: listOf(settings[KEYS.domains]).map(String),
    standby: switchAt(KEYS.standby),
    confirmWrites: switchAt(KEYS.confirmWrites),
    backups: listOf(settings[KEYS.backups]).map(targetOf),
  }
}

function listOf(value: unknown): readonly unknown[] {
  return [value ?? []].flat()
}

function targetOf(entry: unknown): string {
  return String(fieldsOf(entry)[TO] ?? '')
}

function isSame(a: SwitchValues[keyof SwitchValues], b: typeof a): boolean {
  return Array.isArray(a) && Array.isArray(b) ? isDeepStrictEqual(a.toSorted(), b.toSorted()) : a === b
}
