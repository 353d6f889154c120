import { type Diagnosis, diagnose } from './diagnosis.ts'
import type { Summary } from './finding.ts'
import type { FindingSource } from './source.ts'

/** A diagnosis with what was found to be well. */
export interface Examination extends Diagnosis {
  /** The node that made it. */
  readonly node: string
  readonly checks: readonly Summary[]
}

/** What is wrong, as this node sees it. */
export class Findings {
  readonly #node: string
  readonly #sources: FindingSource[] = []

  constructor({ node }: { readonly node: string }) {
    this.#node = node
  }

  add(source: FindingSource): void {
    this.#sources.push(source)
  }

  async examine({ probe }: { readonly probe: boolean }): Promise<Examination> {
    const found = await Promise.all(
      this.#sources.flatMap((each) => [each.find?.() ?? [], (probe && each.probe?.()) || []]),
    )
    const checks = await Promise.all(this.#sources.map((each) => each.summaries?.() ?? []))
    return { node: this.#node, ...diagnose(found.flat()), checks: checks.flat() }
  }
}
