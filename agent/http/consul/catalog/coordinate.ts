import type { FastifyReply, FastifyRequest } from 'fastify'
import { Type } from 'typebox'
import type { Coordinate } from '../../../../discovery/membership/core/coordinate.ts'
import type { Member } from '../../../../discovery/membership/types.ts'
import { namedTail } from '../../base/raw-path.ts'
import { renderJson, sendJsonText } from '../../base/replies.ts'
import { query } from '../../base/schemas.ts'
import type { HttpContext } from '../../collaborators.ts'
import { nodeNamed } from '../../reads/catalog-lookups.ts'
import { readOptions, setOwnViewHeaders } from '../../reads/read-options.ts'
import { readable } from '../../reads/readable.ts'
import type { RouteTable } from '../../route-table.ts'
import { DATACENTER } from '../json.ts'
import { READ_QUERY } from '../schemas.ts'

/** Coordinates change with every probe. A blocked client is told at most this often, as often as Consul writes them. */
const UPDATE_MS = 5000

const CoordinateSchema = Type.Object({
  Node: Type.String(),
  Segment: Type.String(),
  Coord: Type.Object({
    Adjustment: Type.Number(),
    Error: Type.Number(),
    Height: Type.Number(),
    Vec: Type.Array(Type.Number()),
  }),
})

/** Network coordinates of the nodes, in seconds: /v1/coordinate (Consul coordinate API). */
export function addCoordinateRoutes(routes: RouteTable, context: HttpContext): void {
  const clock = new CoordinateIndex(context, () => performance.now())
  const shown = (reply: FastifyReply) =>
    readable(reply, coordinates(context), ({ Node }) => ['node:read', Node])
  routes.add({
    method: 'GET',
    url: '/v1/coordinate/nodes',
    permission: 'node:read',
    resource: 'filtered',
    summary: 'The network coordinate of every member that has measured something. Blocks with ?index.',
    query: query(READ_QUERY),
    responses: { 200: { description: 'Coordinates', json: Type.Array(CoordinateSchema) } },
    handler: (request, reply) => answer(context, clock, request, reply, () => shown(reply)),
  })
  routes.add({
    method: 'GET',
    url: '/v1/coordinate/node/*',
    wildcard: 'node',
    permission: 'node:read',
    resource: 'filtered',
    summary: 'The network coordinate of one member. Blocks with ?index.',
    query: query(READ_QUERY),
    responses: {
      200: { description: 'Its coordinate, in an array', json: Type.Array(CoordinateSchema) },
      404: { description: 'Unknown, or it has measured nothing yet' },
    },
    handler: (request, reply) => {
      const wanted = namedTail(request, 'node name')
      return answer(context, clock, request, reply, () => {
        const name = nodeNamed(context.catalog, wanted)?.record.name ?? wanted
        const found = shown(reply).filter(({ Node }) => Node === name)
        return found.length === 0 ? null : found
      })
    },
  })
  routes.add({
    method: 'GET',
    url: '/v1/coordinate/datacenters',
    permission: 'node:read',
    resource: 'filtered',
    summary: 'The coordinates by datacenter; there is one.',
    responses: {
      200: {
        description: 'Coordinates',
        json: Type.Array(
          Type.Object({
            Datacenter: Type.String(),
            AreaID: Type.String(),
            Coordinates: Type.Array(CoordinateSchema),
          }),
        ),
      },
    },
    answer: (_request, reply) => {
      const named = shown(reply).map((each) => ({ ...each, Node: `${each.Node}.${DATACENTER}` }))
      return [{ Datacenter: DATACENTER, AreaID: 'wan', Coordinates: named }]
    },
  })
}

async function answer(
  context: HttpContext,
  clock: CoordinateIndex,
  request: FastifyRequest,
  reply: FastifyReply,
  value: () => object | null,
): Promise<FastifyReply> {
  const options = readOptions(request)
  const source = {
    read: async () => ({
      index: clock.index,
      storeIndex: clock.index,
      answer: { value: value(), index: clock.index },
    }),
    watch: (listener: () => void) => {
      const timer = setInterval(listener, UPDATE_MS)
      return () => clearInterval(timer)
    },
  }
  const found = await context.parking.answerRequest(options, source, reply)
  setOwnViewHeaders(reply, context, found.index)
  if (found.value === null) return reply.code(404).send()
  return sendJsonText(reply, renderJson(request, found.value))
}

/** An index that rises when the coordinates have changed, at most once per `UPDATE_MS`. */
class CoordinateIndex {
  readonly #context: HttpContext
  readonly #now: () => number
  #index = 1
  #seen = ''
  #lookAt = Number.NEGATIVE_INFINITY

  constructor(context: HttpContext, now: () => number) {
    this.#context = context
    this.#now = now
  }

  get index(): number {
    const now = this.#now()
    if (now < this.#lookAt) return this.#index
    this.#lookAt = now + UPDATE_MS
    const seen = JSON.stringify(coordinates(this.#context))
    if (seen !== this.#seen) this.#index++
    this.#seen = seen
    return this.#index
  }
}

function coordinates({ membership }: HttpContext) {
  return membership.members().flatMap((member: Member) => {
    const coordinate = member.status === 'left' ? null : membership.coordinate(member.id)
    return coordinate === null ? [] : [coordinateJson(member.name, coordinate)]
  })
}

function coordinateJson(node: string, { adjustment, error, height, vec }: Coordinate) {
  return {
    Node: node,
    Segment: '',
    Coord: { Adjustment: adjustment, Error: error, Height: height, Vec: vec },
  }
}
