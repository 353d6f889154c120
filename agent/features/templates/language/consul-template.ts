import { type Token, Tokenizer, TypeGuards } from 'liquidjs'

/** The words of Go's templates, and the functions of consul-template that begin an action. */
const WORDS =
  'range|if|else|with|define|template|block|index|len|printf?|println|eq|ne|service|services|connect|node|nodes|datacenters|' +
  'key|keyExists|keyOrDefault|ls|safeLs|tree|safeTree|secret|secrets|pkiCert|caLeaf|file|env|mustEnv|envOrDefault|plugin|' +
  'executeTemplate|timestamp|sockaddr|loop|add|subtract|multiply|divide|nomad\\w+|sprig_\\w+'
const FUNCTIONS =
  'to(?:Lower|Upper|Title|JSON\\w*|YAML|TOML)|parse(?:Int|Uint|Bool|Float|JSON|YAML)|by(?:Tag|Key|Meta)|trimSpace|sprig_\\w+'
/** Liquid reads `{{ key "a" }}` as the variable `key`, and ignores the rest. It has no use for two values in a row. */
const ACTION = new RegExp(
  `^(?:\\.(?![0-9])|\\$|/\\*|scratch\\.[A-Z]|\\(*\\s*(?:${WORDS})\\s+(?!(?:and|or|contains)\\s)[\\w"\`$.(])`,
)
const PIPE = new RegExp(`\\|\\s*(?:${FUNCTIONS})\\b`)

export const KEEP_CONSUL_TEMPLATE =
  'this is the syntax of consul-template, and `constellation template` reads Liquid. Keep consul-template for this file, it works ' +
  'with this agent: consul-template -consul-addr 127.0.0.1:8500 -template "TEMPLATE:OUT:COMMAND". To print such text as it is, ' +
  'put it between {% raw %} and {% endraw %}'

/** The first `{{ }}` that is written for consul-template; null if there is none. @throws TokenizationError */
export function findGoAction(source: string): Token | null {
  let isComment = false
  // The tokenizer hands the inside of a raw block over as plain text.
  for (const token of new Tokenizer(source).readTopLevelTokens()) {
    if (TypeGuards.isTagToken(token) && /^(end)?comment$/.test(token.name))
      isComment = token.name === 'comment'
    if (isComment || !TypeGuards.isOutputToken(token)) continue
    if (ACTION.test(token.content) || PIPE.test(token.content.replace(/"[^"]*"|'[^']*'/g, ''))) return token
  }
  return null
}
