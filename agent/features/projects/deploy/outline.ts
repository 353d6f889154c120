import { hash } from 'node:crypto'
import { ComposeError } from '../../../../providers/compose/errors.ts'
import { entriesOf, fieldOf, itemsOf, plain, scalarText } from '../../../../providers/compose/values.ts'
import type { BundleFiles } from '../../../../providers/projects/model/packing.ts'
import type { Routing } from '../../../../providers/projects/model/routing.ts'
import {
  type LoadedProject,
  type LoadedService,
  load,
  pathFrom,
} from '../../../../providers/projects/spec/load.ts'
import { pathBelow } from '../../../../providers/projects/spec/mounts.ts'
import { Remarks } from '../../../../providers/projects/spec/remark.ts'
import { routedFiles } from '../../../../providers/projects/spec/routes/routed-files.ts'
import { secretsOf } from '../../../../providers/projects/spec/secrets.ts'
import { lenders } from '../../../../providers/projects/spec/shape.ts'
import { Shipped } from '../../../../providers/projects/spec/shipped.ts'
import { isRelative, volumesOf } from '../../../../providers/projects/spec/volumes.ts'
import { byKey } from '../../../../runtime/text.ts'

/** What a plan needs to know about a service beyond its shape. */
export interface ServiceOutline {
  /** `file:line`. */
  readonly where: string
  /** Of all in the files that goes into its containers. It is made of secrets, so it stays in this process. */
  readonly fingerprint: string
  /** The names of the cluster's secrets that it uses. */
  readonly secrets: readonly string[]
  /** The services with whose containers its own are replaced. */
  readonly follows: readonly string[]
  /** How other hosts get to it. `setting`: only by a tunnel or a routable network, if the cluster has those. */
  readonly reach: 'own' | 'setting' | 'none'
}

/** The outlines of the services of a bundle that `analyse` has accepted, by name. Empty if this release cannot read it. */
export async function outlinesOf(
  bundle: BundleFiles,
  project: string,
  routing?: Routing,
): Promise<ReadonlyMap<string, ServiceOutline>> {
  const shipped = new Shipped(bundle)
  const files = new Map(
    bundle.files.map((file) => [shipped.pathTo(file.path), hash('sha256', JSON.stringify(file))]),
  )
  try {
    const loaded = await load(
      bundle.composeFiles.map((file) => shipped.pathTo(file)),
      (path) => shipped.bytes(path)?.toString() ?? null,
      { ...bundle.variables, COMPOSE_PROJECT_NAME: project },
    )
    return new Map(
      [...routedFiles(loaded, routing).services].map(([name, service]) => [
        name,
        outlineOf(service, loaded, files),
      ]),
    )
  } catch (error) {
    if (error instanceof ComposeError) return new Map()
    throw error
  }
}

function outlineOf(
  service: LoadedService,
  loaded: LoadedProject,
  files: ReadonlyMap<string, string>,
): ServiceOutline {
  const { tree } = service
  const { root, variables } = loaded.project
  const alone = { ...loaded, services: new Map([[service.name, service]]) }
  const volumes = volumesOf(alone, new Remarks())
  const sourced = secretsOf(alone, new Remarks())
  const paths = [
    ...volumes.filter(isRelative).map(({ source }) => source),
    ...sourced.files.map(({ path }) => path),
    ...itemsOf(fieldOf(tree, 'env_file')).map((item) =>
      pathFrom(item, scalarText(fieldOf(item, 'path') ?? item)),
    ),
  ]
  const sources = (kind: string) =>
    itemsOf(fieldOf(tree, kind)).map((use) => scalarText(fieldOf(use, 'source') ?? use))
  const definitions = Object.entries({
    secrets: sources('secrets'),
    configs: sources('configs'),
    volumes: volumes.map(({ source }) => source),
    networks: ['default', ...entriesOf(tree, 'networks').keys()],
  }).flatMap(([kind, names]) => names.flatMap((name) => fieldOf(root, kind, name) ?? []))
  const passedOn = [
    ...[...entriesOf(tree, 'environment')].flatMap(([name, value]) => (plain(value) === null ? [name] : [])),
    ...definitions.map((definition) => scalarText(fieldOf(definition, 'environment'))).filter(Boolean),
  ]
  const inputs = [
    [tree, ...definitions].map(plain),
    volumes.map(({ source }) => scalarText(fieldOf(root, 'x-constellation', 'files', source))),
    passedOn.map((name) => variables(name)),
    [...files]
      .filter(([file]) => paths.some((path) => path === '.' || pathBelow(path, file) !== null))
      .sort(byKey),
  ]
  return {
    where: service.where,
    fingerprint: hash('sha256', JSON.stringify(inputs)),
    secrets: sourced.secrets,
    follows: [
      ...lenders(service).keys(),
      ...[...entriesOf(tree, 'depends_on')].flatMap(([name, wish]) =>
        scalarText(fieldOf(wish, 'restart')) === 'true' ? name : [],
      ),
    ],
    reach: reachOf(service),
  }
}

/** By the rules of docs/reference/docker.md, "Addresses and ports". In doubt it is reachable. */
function reachOf({ labels, ports, networkMode }: LoadedService): ServiceOutline['reach'] {
  const label = (name: string) => labels.get(`constellation.${name}`)?.value
  const namesServer = labels.keys().some((name) => /\.server\.(url|address)$/i.test(name))
  const hasAddress = label('address') !== undefined || label('network') !== undefined || namesServer
  if (hasAddress || ports.length > 0 || /^(host$|service:|container:)/.test(networkMode)) return 'own'
  if (networkMode === 'none') return 'none'
  const tunnel = label('tunnel')
  return tunnel === undefined ? 'setting' : tunnel.toLowerCase() === 'false' ? 'none' : 'own'
}
