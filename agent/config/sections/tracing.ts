import type { Given } from '../given.ts'
import type { Section } from '../setting.ts'
import type { Config } from '../types.ts'
import { baseUrl, integer, path } from '../values.ts'

const TRACES_PATH = '/v1/traces'

/** The settings below `tracing`. */
export const TRACING_SETTINGS = {
  'tracing.endpoint': {
    kind: baseUrl(),
    default: 'none: no traces',
    doc: 'Where a collector takes OTLP over HTTP, such as http://127.0.0.1:4318. /v1/traces is added if it is missing.',
    read: (config) => config.tracing.url,
  },
  'tracing.sample_percent': {
    kind: integer(0, 100),
    default: '100',
    doc: 'Share of the writes and of the changes of the catalog that are traced. A traceparent header overrides it.',
    read: (config) => config.tracing.samplePercent,
  },
  'tracing.headers_file': {
    kind: path(),
    default: 'none',
    doc: 'File with headers for the collector, one "Name: value" on each line.',
    read: (config) => config.tracing.headersFile,
  },
} satisfies Section

/** The settings below `tracing` with their defaults. */
export function tracingConfig(given: Given): Config['tracing'] {
  const get = given.reader<typeof TRACING_SETTINGS>()
  const endpoint = get('tracing.endpoint') ?? null
  return {
    url: endpoint === null || endpoint.endsWith(TRACES_PATH) ? endpoint : endpoint + TRACES_PATH,
    samplePercent: get('tracing.sample_percent') ?? 100,
    headersFile: get('tracing.headers_file') ?? null,
  }
}
