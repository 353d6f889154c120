import assert from 'node:assert/strict'
import { DnsWireError } from '../../../discovery/dns/reader.ts'
import { decodeEnvelope, decodeRecords } from '../../../providers/public-dns/cloudflare/answers.ts'
import { stamped, stampIn } from '../../../providers/public-dns/cloudflare/comment.ts'
import { DnsWriterError } from '../../../providers/public-dns/errors.ts'
import { parseKeyFile } from '../../../providers/public-dns/rfc2136/key-file.ts'
import { SignedExchange } from '../../../providers/public-dns/rfc2136/tsig.ts'
import { decodeAnswer, encodeQuery } from '../../../providers/public-dns/rfc2136/wire.ts'
import { decodeEndpoints, decodeFilter, recordsOf } from '../../../providers/public-dns/webhook/endpoints.ts'
import { markedBy, withOwners } from '../../../providers/public-dns/writing/markers.ts'
import type { ListedRecord } from '../../../providers/public-dns/writing/records.ts'
import { fc } from '../../fast-check.ts'
import { KEY_FILE, signedAnswers, soa } from '../../providers/public-dns/servers/signed-answers.ts'
import { ZONE } from '../../providers/public-dns/servers/test-zone.ts'
import { hostile } from './hostile.ts'
import type { NamedProperty } from './property.ts'

const KEY = parseKeyFile(KEY_FILE, 'tsig.key')
/** With a fixed id, so that a seed repeats its inputs. */
const QUERY = encodeQuery(ZONE, 'AXFR').fill(7, 0, 2)
const exchange = (): SignedExchange => new SignedExchange(QUERY, KEY, 0)
const [TRANSFER = Buffer.alloc(0)] = signedAnswers(exchange().request, [
  {
    answers: [
      soa(1),
      { name: ZONE, type: 'A', data: '192.0.2.1' },
      { name: ZONE, type: 'AAAA', data: '2001:db8::1' },
      { name: ZONE, type: 'TXT', data: ['a', 'b'] },
      { name: ZONE, type: 'MX', data: { exchange: 'mail' } },
      { name: ZONE, type: 'SRV', data: { port: 1, target: 'sip' } },
      { name: 'www', type: 'CNAME', data: ZONE },
    ],
  },
])
const LISTING = {
  success: true,
  errors: [{ code: 1004, message: 'text' }],
  result: [
    { id: 'a1', name: ZONE, type: 'AAAA', content: '::ffff:1.2.3.4', ttl: 1, proxied: true, comment: null },
  ],
  result_info: { total_count: 1 },
}
const ENDPOINTS = [
  { dnsName: ZONE, recordType: 'AAAA', targets: ['2001:db8::1'], recordTTL: 60 },
  {
    dnsName: `a._constellation.${ZONE}`,
    recordType: 'TXT',
    targets: [`"cluster=c,name=${ZONE},address=2001:db8::1"`],
  },
]

const texts = (valid: string, kind: 'json' | 'bytes'): fc.Arbitrary<string> =>
  hostile([Buffer.from(valid)], kind).map((bytes) => Buffer.from(bytes).toString())

/** Lets only the documented errors pass, each as one short line without the secret. */
function mayRefuse(decode: () => void): void {
  try {
    decode()
  } catch (error) {
    if (!(error instanceof DnsWriterError || error instanceof DnsWireError)) throw error
    assert.match(error.message, /^\P{C}{1,400}$/u)
    assert.ok(!error.message.includes(KEY.secret.toString('base64')))
  }
}

function assertRecords(records: readonly ListedRecord[]): void {
  for (const { name, type, value, ttlSeconds, proxied } of withOwners(
    records,
    ZONE,
    markedBy(records, ZONE),
  )) {
    assert.equal(
      [name, type, value, ttlSeconds, proxied].map((field) => typeof field).join(),
      'string,string,string,number,boolean',
    )
  }
}

/** What DNS services answer, and the files with their keys. */
export const DNS_WRITER_PROPERTIES: readonly NamedProperty[] = [
  {
    name: 'an answer of a DNS server is refused, or says what the server signed',
    property: fc.property(hostile([TRANSFER], 'bytes'), (bytes) =>
      mayRefuse(() => {
        const answer = decodeAnswer(Buffer.from(bytes))
        assertRecords(answer.records)
        assert.ok(exchange().verify(answer))
        assert.deepEqual([answer.rcode, answer.records], ['NOERROR', decodeAnswer(TRANSFER).records])
      }),
    ),
  },
  {
    name: 'a key file is refused, or its key can sign',
    property: fc.property(texts(KEY_FILE, 'bytes'), (text) =>
      mayRefuse(() => {
        const key = parseKeyFile(text, 'tsig.key')
        assert.ok(key.secret.length > 0 && new SignedExchange(QUERY, key, 0).request.includes(key.hash))
      }),
    ),
  },
  {
    name: 'a listing of Cloudflare is refused, or read without losing a record',
    property: fc.property(
      fc.constantFrom(200, 400, 500),
      texts(JSON.stringify(LISTING), 'json'),
      (status, text) =>
        mayRefuse(() => {
          const records = decodeRecords(decodeEnvelope(status, text).result)
          assertRecords(records)
          assert.equal(records.length, JSON.parse(text).result.length)
        }),
    ),
  },
  {
    name: 'a comment names its last writer, whatever stood in it',
    property: fc.property(
      texts('a constellation:old;t=7 b', 'bytes'),
      fc.uuid(),
      fc.maxSafeNat(),
      (text, cluster, fencingToken) => {
        assert.deepEqual(stampIn(stamped(text, { cluster, fencingToken })), { cluster, fencingToken })
      },
    ),
  },
  {
    name: 'the endpoints and the filter of a plugin are refused or read',
    property: fc.property(
      texts(JSON.stringify(ENDPOINTS), 'json'),
      texts('{"include":["example"],"exclude":[".a"]}', 'json'),
      (endpoints, filter) => {
        mayRefuse(() => assertRecords(recordsOf(decodeEndpoints(endpoints))))
        mayRefuse(() => assert.equal(typeof decodeFilter(filter)(ZONE), 'boolean'))
      },
    ),
  },
]
