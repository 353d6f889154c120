import type { Given } from '../given.ts'
import { settingsOf, unset } from '../setting.ts'
import type { Config } from '../types.ts'
import { baseUrl, integer, path } from '../values.ts'

const TRACES_PATH = '/v1/traces'

const setting = settingsOf((config) => config.tracing)

/** The settings below `tracing`. */
export const TRACING_SETTINGS = {
  'tracing.endpoint': setting(
    baseUrl(),
    unset('none: no traces'),
    'Where a collector takes OTLP over HTTP, such as http://127.0.0.1:4318. /v1/traces is added if it is missing.',
    'url',
  ),
  'tracing.sample_percent': setting(
    integer(0, 100),
    '100',
    'Share of the writes and of the changes of the catalog that are traced. A traceparent header overrides it.',
    'samplePercent',
  ),
  'tracing.headers_file': setting(
    path(),
    unset(),
    'File with headers for the collector, one "Name: value" on each line.',
    'headersFile',
  ),
}

/** The settings below `tracing` with their defaults. */
export function tracingConfig(given: Given): Config['tracing'] {
  const { url, ...rest } = given.fields(TRACING_SETTINGS)
  return { ...rest, url: url === null || url.endsWith(TRACES_PATH) ? url : url + TRACES_PATH }
}
