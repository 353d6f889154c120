import {
  type AnyNode,
  type Identifier,
  type ImportDeclaration,
  type Literal,
  type Program,
  parse,
} from 'acorn'
import { ancestor, full } from 'acorn-walk'
import { CHUNK_PARAMETERS } from './chunks.ts'

/** `AT_ONCE(import(NAME))` answers the module itself, and not a promise. */
export const AT_ONCE = '__atOnce'

/** Modules of Node that are loaded where a name from them is used. With TLS, Node reads all root certificates: megabytes. */
const ON_FIRST_USE = /^node:(tls|https)$/

type Edit = { readonly start: number; readonly end: number; readonly text: string }

/**
 * Turns a chunk that esbuild wrote as an ES module into the text of a function, because V8 can only save the code of a script after
 * it ran. Imports become constants. esbuild's own conversion would put two getters before each use of one.
 * @throws Error if the chunk exports a variable that a function changes, which a constant would not follow
 */
export function linkChunk(module: string): string {
  const program = parse(module, { ecmaVersion: 'latest', sourceType: 'module' })
  const edits: Edit[] = []
  const imports: string[] = []
  const exported = new Map<string, string>()
  const deferred = new Map<string, string>()
  let result: string | null = null
  for (const node of program.body) {
    if (node.type === 'ImportDeclaration' && ON_FIRST_USE.test(String(node.source.value)))
      for (const each of node.specifiers)
        deferred.set(
          each.local.name,
          `(__load(${node.source.raw})${fieldOf(each) === null ? '' : `.${fieldOf(each)}`})`,
        )
    else if (node.type === 'ImportDeclaration') imports.push(constantsOf(node))
    else if (node.type === 'ExportNamedDeclaration' && !node.declaration && !node.source)
      for (const each of node.specifiers) exported.set(nameOf(each.exported), nameOf(each.local))
    else if (node.type === 'ExportDefaultDeclaration') {
      // Only a CommonJS package has this form. As in Node, its fields are named exports too.
      const value = module.slice(node.declaration.start, node.declaration.end)
      result = `(value=>({__proto__:value,default:value}))(${value})`
    } else if (node.type.startsWith('Export'))
      throw new Error(`cannot link "${module.slice(node.start, node.start + 80)}"`)
    else continue
    edits.push({ start: node.start, end: node.end, text: ';' })
  }
  if (module.includes('import('))
    full(program, ({ type, start }) => {
      if (type !== 'ImportExpression') return
      const end = start + 'import'.length
      if (module.endsWith(`${AT_ONCE}(`, start))
        edits.push({ start: start - AT_ONCE.length - 1, end, text: '(__load' })
      else edits.push({ start, end, text: '__import' })
    })
  edits.push(...usesOf(program, deferred))
  assertConstant(program, new Set(exported.values()))
  result ??= `{${[...exported].map(([name, local]) => pair(name, deferred.get(local) ?? local))}}`
  return toAscii(
    `(function(${CHUNK_PARAMETERS}){"use strict";${imports.join('')}${edited(module, edits)}\nreturn ${result}})`,
  )
}

function constantsOf({ source, specifiers }: ImportDeclaration): string {
  const from = `__load(${source.raw})`
  const fields = specifiers.flatMap((each) => {
    const field = fieldOf(each)
    return field === null ? [] : pair(field, each.local.name)
  })
  const whole = specifiers.find(({ type }) => type === 'ImportNamespaceSpecifier')
  return `${whole ? `const ${whole.local.name}=${from};` : ''}${fields.length > 0 ? `const{${fields}}=` : ''}${from};`
}

/** Null for the whole module. */
function fieldOf(specifier: ImportDeclaration['specifiers'][number]): string | null {
  if (specifier.type === 'ImportNamespaceSpecifier') return null
  return specifier.type === 'ImportSpecifier' ? nameOf(specifier.imported) : 'default'
}

/** Puts expressions in the place of variables. Names tell them apart, because esbuild renames each one that would hide another. */
function usesOf(program: Program, expressions: ReadonlyMap<string, string>): readonly Edit[] {
  const edits: Edit[] = []
  if (expressions.size === 0) return edits
  ancestor(program, {
    Identifier({ name, start, end }, _, ancestors) {
      const text = expressions.get(name)
      const parent = ancestors.at(-2) as AnyNode
      const isShorthand = parent.type === 'Property' && parent.shorthand
      if (text !== undefined) edits.push({ start, end, text: isShorthand ? `${name}:${text}` : text })
    },
  })
  return edits
}

function assertConstant(program: Program, exported: ReadonlySet<string>): void {
  const check = (target: AnyNode, ancestors: readonly AnyNode[]): void => {
    const name = assignedIn(target).find((each) => exported.has(each))
    if (name !== undefined && ancestors.some(({ type }) => type.includes('Function')))
      throw new Error(`the exported variable "${name}" changes: export a function that answers it`)
  }
  ancestor(program, {
    AssignmentExpression: (node, _, ancestors) => check(node.left, ancestors as AnyNode[]),
    UpdateExpression: (node, _, ancestors) => check(node.argument, ancestors as AnyNode[]),
  })
}

function assignedIn(target: AnyNode | null): readonly string[] {
  if (target?.type === 'Identifier') return [target.name]
  if (target?.type === 'ArrayPattern') return target.elements.flatMap(assignedIn)
  if (target?.type === 'ObjectPattern') return target.properties.flatMap(assignedIn)
  if (target?.type === 'Property') return assignedIn(target.value)
  if (target?.type === 'AssignmentPattern') return assignedIn(target.left)
  return target?.type === 'RestElement' ? assignedIn(target.argument) : []
}

function nameOf(node: Identifier | Literal): string {
  return node.type === 'Identifier' ? node.name : String(node.raw)
}

function pair(name: string, local: string): string {
  return name === local ? name : `${name}:${local}`
}

function edited(text: string, edits: readonly Edit[]): string {
  let result = ''
  let done = 0
  for (const edit of edits.toSorted((one, other) => one.start - other.start)) {
    result += text.slice(done, edit.start) + edit.text
    done = edit.end
  }
  return result + text.slice(done)
}

/** With one byte per character, V8 keeps the text in half the memory. Only comments and patterns have other characters. */
function toAscii(text: string): string {
  return text.replace(/[^\0-\x7f]/g, (each) => `\\u${each.charCodeAt(0).toString(16).padStart(4, '0')}`)
}
