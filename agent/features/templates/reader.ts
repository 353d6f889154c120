import { isUtf8 } from 'node:buffer'
import type { ApiClient, ApiResponse } from '../../cli/api-client.ts'
import { CliError, NotAnAgentError } from '../../cli/errors.ts'
import {
  DATA_PATH,
  type DataAnswer,
  type Kind,
  NAME_CHARS_MAX,
  NEEDS_MAX,
  type Reading,
  SECRET_PATH,
  type TemplateDependency,
  type Values,
} from './data.ts'
import { TemplateError } from './language/errors.ts'
import { identifier } from './language/escaping.ts'
import type { TemplateData } from './language/scope.ts'
import type { Template } from './language/template.ts'
import { PLACEHOLDER_PREFIX } from './language/values.ts'

/** Each round reads what the results of the last one name, such as a key whose name is in another. */
const ROUNDS_MAX = 32
const ANSWER_MS = 15_000

/** A template with all its data in it. */
export interface RenderedTemplate {
  readonly text: string
  readonly hasSecret: boolean
}

interface Known extends TemplateDependency {
  reading?: Reading
  /** The value of a secret, until `reading` changes. */
  secret?: Buffer | undefined
}

/** Holds what a template reads, and nothing else. It learns what that is by rendering. */
export class TemplateReader {
  readonly #api: Pick<ApiClient, 'send' | 'refusal' | 'parse' | 'address'>
  readonly #showsSecrets: boolean
  #known = new Map<string, Known>()

  /** Without `showsSecrets` it asks for no value of a secret, and renders a placeholder. */
  constructor(
    api: Pick<ApiClient, 'send' | 'refusal' | 'parse' | 'address'>,
    { showsSecrets }: { readonly showsSecrets: boolean },
  ) {
    this.#api = api
    this.#showsSecrets = showsSecrets
  }

  /**
   * Renders from the data of the last `refresh`, or from newer ones if the template needs more.
   * @throws TemplateError, which never has the value of a secret; CliError as `refresh`
   */
  async render(template: Template, signal: AbortSignal): Promise<RenderedTemplate> {
    for (let round = 0; round < ROUNDS_MAX; round++) {
      const { result, used } = this.#attempt(template, this.#showsSecrets)
      const secrets = [...used.values()].filter(isSecret)
      const unread = this.#showsSecrets ? secrets.filter(({ secret }) => secret === undefined) : []
      this.#known = used
      // What was rendered, or has failed, on stand-ins for missing data means nothing.
      if (used.values().some(({ reading }) => reading === undefined)) await this.refresh(0, signal)
      else if (unread.length > 0)
        for (const each of unread) each.secret = await this.#secret(each.name, signal)
      else if (typeof result === 'string') return { text: result, hasSecret: secrets.length > 0 }
      else throw this.#showsSecrets && secrets.length > 0 ? this.#withoutSecrets(template, result) : result
    }
    throw new CliError(
      'CLI_FAILED',
      `the template names new things to read after ${ROUNDS_MAX} rounds; shorten its chain of names`,
    )
  }

  /**
   * Reads all that the last rendering used, and waits up to `waitMs` for a change. Answers whether there was one.
   * @throws CliError `CLI_BUSY` while the agent starts or stops, `CLI_DENIED`, `CLI_FAILED`, `CLI_ABORTED`
   */
  async refresh(waitMs: number, signal: AbortSignal): Promise<boolean> {
    const entries = [...this.#known]
    const needs = entries.map(([, { kind, name, digest }]) => ({ kind, name, digest }))
    const request = {
      method: 'POST',
      json: { needs, waitMs },
      timeoutMs: waitMs + ANSWER_MS,
      signal,
    } as const
    const response = await this.#api.send(DATA_PATH, request)
    if (response.status === 404)
      throw new CliError('CLI_FAILED', `the agent at ${this.#api.address} knows no templates; upgrade it`)
    const answer = this.#api.parse(this.#bodyOf(response)) as DataAnswer
    if (!Array.isArray(answer) || answer.length !== needs.length) throw new NotAnAgentError(this.#api.address)
    for (const [at, [id, { kind, name }]] of entries.entries())
      if (answer[at]) this.#known.set(id, { kind, name, ...answer[at] })
    return answer.some(Boolean)
  }

  /** Drops all that was read, so that the next rendering asks only for what it needs itself. */
  forget(): void {
    this.#known = new Map()
  }

  #attempt(
    template: Template,
    showsSecrets: boolean,
  ): { result: string | TemplateError; used: Map<string, Known> } {
    const used = new Map<string, Known>()
    const use = (kind: Kind, name: string): Known => {
      const id = `${kind} ${name}`
      const known = used.get(id) ?? this.#known.get(id) ?? { kind, name }
      if (name.length > NAME_CHARS_MAX) throw new Error(`a name has at most ${NAME_CHARS_MAX} characters`)
      if (used.size >= NEEDS_MAX && !used.has(id))
        throw new Error(
          `a template names at most ${NEEDS_MAX} things; go through \`services\` or \`keys_below\` instead`,
        )
      used.set(id, known)
      return known
    }
    const data: TemplateData = {
      get<K extends Kind>(kind: K, name = ''): Values[K] | undefined {
        const { reading } = use(kind, name)
        if (reading !== undefined && 'refused' in reading) throw new Error(reading.refused)
        return reading?.value as Values[K] | undefined
      },
      secret(name) {
        const { secret } = use('secret', name)
        if (!showsSecrets || secret === undefined) return PLACEHOLDER_PREFIX + identifier(name)
        if (!isUtf8(secret)) throw new Error('the value of this secret is not UTF-8 text')
        return secret.toString()
      },
    }
    try {
      return { result: template.render(data), used }
    } catch (error) {
      if (error instanceof TemplateError) return { result: error, used }
      throw error
    }
  }

  /** A message may quote a secret in any shape that filters can give it. So it comes from a rendering with placeholders. */
  #withoutSecrets(template: Template, error: TemplateError): TemplateError {
    if (!error.mayQuoteData) return error
    const { result } = this.#attempt(template, false)
    if (result instanceof TemplateError && result.place === error.place) return result
    return new TemplateError(
      error.place,
      'this fails with the value of a secret, such as one that is not UTF-8 text. The reason is not shown, because it could hold that value',
    )
  }

  async #secret(name: string, signal: AbortSignal): Promise<Buffer> {
    return this.#bodyOf(await this.#api.send(`${SECRET_PATH}/${encodeURIComponent(name)}`, { signal }))
  }

  #bodyOf(response: ApiResponse): Buffer {
    if (response.status === 200) return response.body
    const refusal = this.#api.refusal(response)
    throw [429, 500, 503].includes(response.status) ? new CliError('CLI_BUSY', refusal.message) : refusal
  }
}

function isSecret({ kind, reading }: Known): boolean {
  return kind === 'secret' && reading !== undefined && 'value' in reading && reading.value !== null
}
