import { join } from 'node:path'
import type { Logger } from 'pino'
import { KeptFile } from '../../runtime/kept-file.ts'
import { readIfThere } from '../../runtime/read.ts'
import { CatalogError } from './errors.ts'
import { LIMITS } from './limits.ts'
import { readCheck, readFields, readList, readService, type UncheckedFields } from './shapes.ts'
import type { HealthCheck, NodeRecord, ServiceInstance } from './types.ts'

/** Output of a check that has not run yet. It is critical, so that an instance does not count as healthy after a restart. */
export const NOT_RUN_OUTPUT = 'The check has not run since the agent started.'

const FORMAT = 1

/** The registrations of this node that survive a restart. Checks come back critical and without results. */
interface KeptRegistrations {
  readonly services: readonly ServiceInstance[]
  readonly checks: readonly HealthCheck[]
}

/** `<dataDir>/services.json`: the instances of this node and their checks. */
export class ServicesFile {
  readonly path: string
  readonly #file: KeptFile

  constructor(options: { readonly dataDir: string }, collaborators: { readonly log: Logger }) {
    this.path = join(options.dataDir, 'services.json')
    this.#file = new KeptFile({ path: this.path, throttleMs: 20 }, collaborators)
  }

  /** @throws CatalogError `CAT_FILE_DAMAGED` (the file stays as it is) or `CAT_FILE_FAILED` */
  async load(): Promise<KeptRegistrations> {
    const bytes = await readIfThere(this.path).catch((cause) => {
      throw new CatalogError('CAT_FILE_FAILED', `cannot read ${this.path}`, { cause })
    })
    if (bytes === null) return { services: [], checks: [] }
    try {
      return decode(JSON.parse(bytes.toString()))
    } catch (cause) {
      const reason = cause instanceof CatalogError ? cause.message : 'not valid JSON'
      throw new CatalogError(
        'CAT_FILE_DAMAGED',
        `the registered services in ${this.path} are damaged (${reason}): repair the file, or move it away and register them again`,
        { cause },
      )
    }
  }

  /** Writes the registrations soon and in the background. `current` returns the record when the write begins. */
  save(current: () => NodeRecord): void {
    this.#file.save(() => encode(current()))
  }

  /** Resolves when everything saved is on disk. @throws CatalogError `CAT_FILE_FAILED` */
  async flush(): Promise<void> {
    try {
      await this.#file.flush()
    } catch (cause) {
      throw new CatalogError('CAT_FILE_FAILED', `cannot write ${this.path}`, { cause })
    }
  }
}

function encode(record: NodeRecord): string {
  const checks = [...record.checks.values()].map(({ status: _status, output: _output, ...rest }) => rest)
  return `${JSON.stringify({ format: FORMAT, services: [...record.services.values()], checks }, null, 2)}\n`
}

function decode(value: unknown): KeptRegistrations {
  const fields = readFields(value, 'the file')
  if (fields.format !== FORMAT) throw new CatalogError('CAT_INVALID', 'unknown format')
  const services = readList(fields.services, LIMITS.services, 'services').map(readService)
  const checks = readList(fields.checks, LIMITS.checks, 'checks').map((check) =>
    keptCheck(readFields(check, 'a check')),
  )
  const ids = new Set(services.map((service) => service.id))
  for (const { id, serviceId } of checks) {
    if (serviceId !== '' && !ids.has(serviceId)) {
      throw new CatalogError('CAT_INVALID', `check ${id} belongs to the unknown service ${serviceId}`)
    }
  }
  return { services, checks }
}

/** A kept check is critical until it runs. Maintenance checks never run, so they keep an empty output. */
function keptCheck(fields: UncheckedFields): HealthCheck {
  const output = fields.type === 'maintenance' ? '' : NOT_RUN_OUTPUT
  return readCheck({ ...fields, status: 'critical', output })
}
