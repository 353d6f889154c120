import type { Stamped } from '../../../../../providers/docker/engine/log-frames.ts'
import type { Mask } from '../../../../../providers/docker/masking/mask.ts'
import type { LogPace } from '../pace.ts'
import { KEPT_LIMITS } from './retention.ts'

/** Collects the last lines of a log that fit into the file of one container. */
export class LastLines {
  readonly #lines: Stamped[] = []
  #chars = 0

  add(line: Stamped): void {
    this.#lines.push(line)
    this.#chars += line.text.length
    while (this.#chars > KEPT_LIMITS.containerBytesMax || this.#lines.length > KEPT_LIMITS.containerLinesMax)
      this.#chars -= this.#lines.shift()?.text.length ?? 0
  }

  /** Returns each `KeptLine` as JSON, with the times of the first and the last. Masking is costly, so it is done only now. */
  async encode(mask: Mask, pace: LogPace): Promise<{ lines: string[]; first: string; last: string }> {
    const lines: string[] = []
    let bytes = 0
    for (const line of this.#lines.toReversed()) {
      const masked = await pace.run(() => mask(line.text))
      const json = JSON.stringify(masked === line.text ? line : { ...line, masked })
      bytes += Buffer.byteLength(json) + 1
      if (bytes > KEPT_LIMITS.containerBytesMax) break
      lines.push(json)
    }
    const [first = '', last = ''] = [-lines.length, -1].map((index) => this.#lines.at(index)?.time)
    return { lines: lines.reverse(), first, last }
  }
}
