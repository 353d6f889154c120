import {
  type Alias,
  isAlias,
  isMap,
  isNode,
  isPair,
  isScalar,
  isSeq,
  type Node,
  type Scalar,
  type YAMLMap,
} from 'yaml'
import { findWordSlip } from './slips.ts'

/** Something wrong at an offset of the text. */
export interface YamlProblem {
  readonly at: number
  readonly what: string
  readonly repeatedKey?: string
}

/** How much a node holds once its aliases are replaced. */
interface Extent {
  values: number
  chars: number
  depth: number
}

interface WalkOptions {
  readonly uniqueKeys: boolean
  /** Whether a value may begin its line with a dash, as the options of a command do. */
  readonly dashes: boolean
}

export const DEPTH_MAX = 64
/** Most that aliases may add to a text. Without a limit, a few lines can stand for gigabytes. */
export const REPEATED_VALUES_MAX = 200_000
export const REPEATED_CHARS_MAX = 16 * 1024 * 1024

/**
 * Replaces each alias in parsed YAML by the node of its anchor, and finds repeated keys and slips, in one pass. The library takes
 * quadratic time for both aliases and repeated keys. After a fault the nodes must not be used.
 */
export class NodeWalk {
  readonly faults: YamlProblem[] = []
  /** Words that are valid, but hardly what their author means. */
  readonly slips: YamlProblem[] = []
  readonly #text: string
  readonly #options: WalkOptions
  readonly #anchors = new Map<string, Node>()
  /** Of the nodes with an anchor that were read to their end. */
  readonly #extents = new Map<Node, Extent>()
  readonly #repeated: Extent = { values: 0, chars: 0, depth: 0 }

  constructor(text: string, options: WalkOptions) {
    this.#text = text
    this.#options = options
  }

  /** Walks through the contents of one document. */
  document(contents: unknown): void {
    this.#anchors.clear()
    this.#node(contents, { values: 0, chars: 0, depth: 0 }, 0, false)
  }

  /** Answers the node that takes the place of this one, and adds its extent to `parent`. */
  #node(node: unknown, parent: Extent, depth: number, inBrackets: boolean): unknown {
    if (!isNode(node) || this.faults.length > 0) return node
    if (isAlias(node)) return this.#alias(node, parent, depth)
    if (depth > DEPTH_MAX) return this.#fault(node, 'nested too deep')
    if (node.anchor !== undefined) this.#anchors.set(node.anchor, node)
    const extent = { values: 1, chars: isScalar(node) ? (node.source?.length ?? 0) : 0, depth: 0 }
    if (isScalar(node)) this.#word(node, inBrackets)
    else {
      const inner = (child: unknown): unknown => this.#node(child, extent, depth + 1, node.flow === true)
      for (const [i, item] of node.items.entries()) {
        if (isPair(item)) Object.assign(item, { key: inner(item.key), value: inner(item.value) })
        else if (isSeq(node)) node.items[i] = inner(item)
      }
      if (isMap(node) && this.#options.uniqueKeys) this.#keys(node)
    }
    if (node.anchor !== undefined) this.#extents.set(node, extent)
    grow(parent, extent)
    return node
  }

  #alias(alias: Alias, parent: Extent, depth: number): Node {
    const name = alias.source
    const target = this.#anchors.get(name)
    if (target === undefined) {
      return this.#fault(
        alias,
        `there is no anchor &${name} before *${name}; text that begins with * needs quotes`,
      )
    }
    const extent = this.#extents.get(target)
    if (extent === undefined) return this.#fault(alias, `*${name} stands inside &${name}, so it has no end`)
    if (depth + extent.depth > DEPTH_MAX) return this.#fault(alias, 'nested too deep')
    grow(parent, extent)
    grow(this.#repeated, extent)
    if (this.#repeated.values <= REPEATED_VALUES_MAX && this.#repeated.chars <= REPEATED_CHARS_MAX)
      return target
    return this.#fault(
      alias,
      `aliases repeat more than ${REPEATED_VALUES_MAX} values or ${REPEATED_CHARS_MAX} characters`,
    )
  }

  #keys(map: YAMLMap): void {
    const seen = new Set<unknown>()
    for (const key of map.items.map((pair) => pair.key).filter(isScalar)) {
      if (seen.has(key.source))
        this.#fault(key, `${JSON.stringify(key.source?.slice(0, 200))} is given twice`, key.source)
      seen.add(key.source)
    }
  }

  #word({ type, value, range }: Scalar, inBrackets: boolean): void {
    if (type !== 'PLAIN' || typeof value !== 'string') return
    const at = range?.[0] ?? 0
    let start = at
    while (this.#text[start - 1] === ' ') start--
    const beginsLine = start === 0 || this.#text[start - 1] === '\n'
    const what = findWordSlip(value, beginsLine && !inBrackets && !this.#options.dashes)
    if (what !== null) this.slips.push({ at, what })
  }

  #fault(node: Node, what: string, repeatedKey?: string): Node {
    this.faults.push({ at: node.range?.[0] ?? 0, what, ...(repeatedKey && { repeatedKey }) })
    return node
  }
}

function grow(parent: Extent, child: Extent): void {
  parent.values += child.values
  parent.chars += child.chars
  parent.depth = Math.max(parent.depth, child.depth + 1)
}
