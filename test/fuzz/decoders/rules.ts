import assert from 'node:assert/strict'
import { AccessError } from '../../../agent/security/access/errors.ts'
import { parseRules, ruleText } from '../../../agent/security/access/rules/parse.ts'
import { fc } from '../../fast-check.ts'
import { hostile } from './hostile.ts'
import type { NamedProperty } from './property.ts'

const HCL =
  'key_prefix "a/\\"" { policy = "list" } # one\n/* two */ service "web" { policy = "deny" }\nacl = "read"'
const AS_JSON = '{"key":{"a":{"policy":"write"}},"node_prefix":[{"":[{"policy":"read"}]}],"operator":"deny"}'
const name = fc.string({
  unit: fc.oneof(fc.constantFrom(...'"\\\n\u2028{}#/*=,'), fc.string({ unit: 'binary', maxLength: 1 })),
})

/** The rules of a policy. */
export const RULE_PROPERTIES: readonly NamedProperty[] = [
  {
    name: 'rules are refused with their line, or mean the same when they are written again',
    property: fc.property(
      fc.oneof(hostile([Buffer.from(HCL)], 'bytes'), hostile([Buffer.from(AS_JSON)], 'json')),
      (bytes) => {
        let rules: ReturnType<typeof parseRules>
        try {
          rules = parseRules(Buffer.from(bytes).toString(), 'p')
        } catch (error) {
          if (!(error instanceof AccessError)) throw error
          return assert.match(error.message, /: line \d+: /)
        }
        assert.deepEqual(parseRules(rules.map(ruleText).join('\n'), 'p'), rules)
      },
    ),
  },
  {
    name: 'any name makes exactly one rule, in HCL and in JSON',
    property: fc.property(name, (name) => {
      const rule = { kind: 'key', name, isPrefix: false, level: 'deny', source: 'p' } as const
      assert.deepEqual(parseRules(ruleText(rule), 'p'), [rule])
      assert.deepEqual(parseRules(JSON.stringify({ key: { [name]: { policy: 'deny' } } }), 'p'), [rule])
    }),
  },
]
